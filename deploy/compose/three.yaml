# This file grows the running node of compose.yaml to three nodes:
#
#   echo "FOCI_CLUSTER_KEY=$(docker compose exec -T foci1 tail -n 1 cluster.key)" >> .env
#   echo COMPOSE_FILE=compose.yaml:three.yaml >> .env
#   docker compose up -d
x-join: &join
  FOCI_JOIN: foci1,foci2,foci3
  FOCI_CLUSTER_KEY: ${FOCI_CLUSTER_KEY:?copy the last line of cluster.key from foci1}
  FOCI_PLAIN_HTTP: ${FOCI_PLAIN_HTTP:-}
  FOCI_S3_NAMES: ${FOCI_S3_NAMES:-}

x-node: &node
  image: foci:latest
  restart: unless-stopped
  stop_grace_period: 20s
  healthcheck:
    test: [CMD, wget, -q, -O, /dev/null, "http://127.0.0.1:9100/readyz"]
    interval: 5s
    start_period: 1m

services:
  # With these variables, the first node rejoins the others if it loses its volume.
  foci1:
    environment: {<<: *join, FOCI_NODE_NAME: foci1}
  foci2:
    <<: *node
    hostname: foci2
    environment: {<<: *join, FOCI_NODE_NAME: foci2}
    ports: ["9002:9000"]
    volumes: ["foci2:/var/lib/foci"]
  foci3:
    <<: *node
    hostname: foci3
    environment: {<<: *join, FOCI_NODE_NAME: foci3}
    ports: ["9003:9000"]
    volumes: ["foci3:/var/lib/foci"]

volumes:
  foci2:
  foci3:
