# A tunnel of Cloudflare in front of rookery. `rookery setup DOMAIN --behind-proxy` prints the rest of this file for your server.
# By hand, replace the name below, and set `url` and `media_url` of each node to "https://chat.example.org".

# Add the first rule to /etc/cloudflared/config.yml, and run `systemctl restart cloudflared`.
# Lead the name to the tunnel with `cloudflared tunnel route dns YOUR-TUNNEL chat.example.org`.
ingress:
  - hostname: chat.example.org
    service: http://127.0.0.1:8080
  # The last rule must match each request.
  - service: http_status:404
