# Traefik in front of rookery. `rookery setup DOMAIN --behind-proxy` prints the rest of this file for your server.
# By hand, replace the name below, and set `url` and `media_url` of each node to "https://chat.example.org".

# Save this in the folder of Traefik's file provider. Use your own names of the entry point and the resolver.
http:
  routers:
    rookery:
      rule: Host(`chat.example.org`)
      entryPoints: [websecure]
      service: rookery
      tls:
        certResolver: letsencrypt
      observability:
        # Addresses can contain a token, or the signature of a link to a file. This key needs Traefik 3.3.
        accessLogs: false
  services:
    rookery:
      loadBalancer:
        # One entry for the `listen` address of each node.
        servers:
          - url: http://127.0.0.1:8080
        healthCheck: {path: /readyz, interval: 2s, timeout: 1s}
