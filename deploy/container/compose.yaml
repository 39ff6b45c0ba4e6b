# Runs a coordinator, and Caddy as the web server for its bundles, status file, and dashboard.
# Set HOST and PASSWORD_HASH in a file named .env in this directory. For instructions, see docs/how-to/deploy.md.
name: quorumseal

x-quorumseal: &quorumseal
  image: quorumseal
  pull_policy: build # Never download an image with this name, because someone else could have published it.
  build:
    context: ../..
    dockerfile: deploy/container/Containerfile
  volumes: ["state:/var/lib/quorumseal", "published:/published"]
  read_only: true
  tmpfs: ["/tmp:mode=1777,size=64m,noexec,nosuid,nodev"]
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  pids_limit: 256
  mem_limit: 1g
  init: true # As process 1, the coordinator would ignore signals during startup.

services:
  coordinator:
    <<: *quorumseal
    ports: ["7443:7443"] # Never publish port 7446, because the dashboard has no login of its own.
    stop_grace_period: 60s
    restart: unless-stopped

  # Run this service once: docker compose run --rm init ORGANIZATION OPTIONS
  init:
    <<: *quorumseal
    profiles: [setup]
    entrypoint:
      - quorumseal
      - coordinator
      - init
      - --url=https://${HOST:?Set HOST in .env}
      - --publish-to=/published
      - --dashboard=0.0.0.0:7446
      - --metrics=0.0.0.0:7444 # Only containers on this project's network can reach this port.
    logging:
      driver: none # The output contains the invitations.

  # Caddy cannot read the volume `state`, which contains the coordinator's keys and the unreleased artifacts.
  caddy:
    image: caddy:2 # In production, pin this image by its digest.
    environment:
      HOST: ${HOST}
      PASSWORD_HASH: ${PASSWORD_HASH:?Set PASSWORD_HASH in .env}
      PUBLISHED: /published
      DASHBOARD: coordinator:7446
    ports: ["80:80", "443:443"]
    volumes: ["./Caddyfile:/etc/caddy/Caddyfile:ro", "published:/published:ro", "certificates:/data"]
    cap_drop: [ALL]
    cap_add: [NET_BIND_SERVICE]
    security_opt: ["no-new-privileges:true"]
    restart: unless-stopped

volumes:
  state: {}
  published: {}
  certificates: {}
