# One node with S3 at https://localhost:9000 and the console at http://localhost:9001.
# Put FOCI_ACCESS_KEY and FOCI_SECRET_KEY into a file .env, and run: docker compose up -d
# S3 clients must trust the output of: docker compose exec -T foci1 foci s3-ca
# docs/manual/containers.md has the details.
name: foci

services:
  foci1:
    image: foci:latest
    build: {context: ../.., dockerfile: deploy/Containerfile}
    hostname: foci1
    environment:
      FOCI_ACCESS_KEY: ${FOCI_ACCESS_KEY:?choose a user name}
      FOCI_SECRET_KEY: ${FOCI_SECRET_KEY:?choose a secret of at least 8 characters}
      FOCI_BUCKETS: ${FOCI_BUCKETS:-}
      FOCI_COMPRESS: ${FOCI_COMPRESS:-}
      # S3 serves HTTPS with the cluster's own certificate, unless the node has served plain HTTP before. For a proxy or a
      # trusted network, set FOCI_PLAIN_HTTP=true. FOCI_S3_NAMES lists the host's names and addresses that clients use.
      FOCI_PLAIN_HTTP: ${FOCI_PLAIN_HTTP:-}
      FOCI_S3_NAMES: ${FOCI_S3_NAMES:-}
    ports: ["9000:9000", "9001:9001"]
    volumes: ["foci1:/var/lib/foci"]
    restart: unless-stopped
    stop_grace_period: 20s
    healthcheck:
      test: [CMD, wget, -q, -O, /dev/null, "http://127.0.0.1:9100/readyz"]
      interval: 5s
      start_period: 1m

volumes:
  foci1:
