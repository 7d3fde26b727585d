# One machine with four disks, which must belong to user 1025. Put FOCI_ACCESS_KEY and FOCI_SECRET_KEY into a file .env,
# and run: docker compose -f home.yaml up -d
# S3 clients must trust the output of: docker compose exec -T foci foci s3-ca
# docs/manual/containers.md has the details.
name: foci-home

services:
  foci:
    image: foci:latest
    build: {context: ../.., dockerfile: deploy/Containerfile}
    hostname: foci
    environment:
      FOCI_DISKS: /disk1,/disk2,/disk3,/disk4
      FOCI_ACCESS_KEY: ${FOCI_ACCESS_KEY:?choose a user name}
      FOCI_SECRET_KEY: ${FOCI_SECRET_KEY:?choose a secret of at least 8 characters}
      # Only a move to a new machine needs the saved key.
      FOCI_CLUSTER_KEY: ${FOCI_CLUSTER_KEY:-}
      # S3 serves HTTPS with the cluster's own certificate, unless the node has served plain HTTP before. For a proxy or a
      # trusted network, set FOCI_PLAIN_HTTP=true. FOCI_S3_NAMES lists the host's names and addresses that clients use.
      FOCI_PLAIN_HTTP: ${FOCI_PLAIN_HTTP:-}
      FOCI_S3_NAMES: ${FOCI_S3_NAMES:-}
    ports: ["9000:9000", "9001:9001"]
    volumes:
      - keys:/var/lib/foci
      - /disk1:/disk1
      - /disk2:/disk2
      - /disk3:/disk3
      - /disk4:/disk4
    restart: unless-stopped
    stop_grace_period: 20s
    healthcheck:
      test: [CMD, wget, -q, -O, /dev/null, "http://127.0.0.1:9100/readyz"]
      interval: 5s
      start_period: 1m

volumes:
  # This volume holds the cluster key, so it must not lie on a data disk.
  keys:
