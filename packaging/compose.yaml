# The server of `rookery setup` in containers. Point the domain to this machine, and run in this folder:
#
#   docker compose build                                                     # builds the image
#   docker compose run --rm setup chat.example.org                           # checks, and writes the configuration
#   docker compose up --detach                                               # starts the node and the nightly backup
#   docker compose exec node rookery setup chat.example.org --dir /data      # prints the first invitation
#
# Other commands run in the same way:
#
#   docker compose exec node rookery status
#   docker compose exec node rookery setup --backup-to 's3://BUCKET/FOLDER?endpoint=URL'
#
# To bring a lost server back, give the second command `--restore URL` instead of the domain.
# The volume `data` has the configuration, the data, and the backups unless they go to a bucket.
# To upgrade, see "Docker Compose" in docs/operate/upgrade.md.
name: rookery

x-rookery: &rookery
  image: rookery
  # A registry's image with this name is not ours.
  pull_policy: never
  volumes: [data:/data]
  environment: {ROOKERY_CONFIG: /data/cluster.toml}
  read_only: true
  cap_drop: [ALL]
  security_opt: [no-new-privileges:true]

services:
  setup:
    <<: *rookery
    profiles: [setup]
    entrypoint: [rookery, setup, --dir, /data, --behind-nat]
    sysctls: &low-ports {net.ipv4.ip_unprivileged_port_start: "0"}

  node:
    <<: *rookery
    # Only one service builds the image, because two builds of one tag can collide.
    build: {context: .., dockerfile: packaging/Containerfile}
    entrypoint: [rookery, node, --config, /data/cluster.toml, --name, a]
    sysctls: *low-ports
    # Only IPv4: Docker's proxy for IPv6 would hide the addresses of the clients.
    ports: ["0.0.0.0:80:80", "0.0.0.0:443:443", "0.0.0.0:3478:3478", "0.0.0.0:3478:3478/udp"]
    ulimits: {nofile: 27328}
    # More than process.drain_timeout_s
    stop_grace_period: 60s
    restart: unless-stopped

  backup:
    <<: *rookery
    entrypoint: [rookery, backup, --every-night, --to, /data/backups, --keep, "14"]
    network_mode: service:node
    depends_on:
      node: {condition: service_started, restart: true}
    restart: unless-stopped

volumes:
  data:
