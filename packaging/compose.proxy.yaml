# Changes compose.yaml for a machine whose port 443 belongs to a reverse proxy. Needs Compose 2.24.4 or newer.
# Run the commands of compose.yaml after this one:
#
#   export COMPOSE_FILE=compose.yaml:compose.proxy.yaml
#
# The proxy then reaches the node at 127.0.0.1:8080.
services:
  setup:
    entrypoint: [rookery, setup, --dir, /data, --behind-nat, --behind-proxy, --listen, "0.0.0.0:8080"]

  node:
    ports: !override ["127.0.0.1:8080:8080", "0.0.0.0:3478:3478", "0.0.0.0:3478:3478/udp"]
