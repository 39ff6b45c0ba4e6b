# Runs a coordinator, and Caddy as the web server for its bundles, status file, and dashboard.
# Set HOST and PASSWORD_HASH in a file named .env in this directory. For instructions, see docs/how-to/deploy.md.
name: quorumseal

x-quorumseal: &quorumseal
  image: quorumseal
  # Someone else could have published an image with this name. Compose builds the image if it is missing, and
  # otherwise only when you run `docker compose build`, so a restart never upgrades the coordinator.
  pull_policy: never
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
    volumes: ["state:/var/lib/quorumseal", "published:/published", "dashboard:/dashboard"]
    ports: ["7443:7443"]
    healthcheck: # The image has no curl, and starting Python would cost far more CPU time.
      test:
        - CMD
        - bash
        - -c
        - exec 3<>/dev/tcp/127.0.0.1/7444 && printf 'GET /health HTTP/1.0\r\n\r\n' >&3 && [[ $$(cat <&3) = 'HTTP/1.1 200'* ]]
      interval: 10s
      start_period: 60s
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
      # The dashboard has no login of its own, and every user of this server could reach a container's port.
      - --dashboard=/dashboard/socket
      - --metrics=0.0.0.0:7444 # Only this server's users and this project's containers can reach this port.
    logging:
      driver: none # The output contains the invitations.

  # The script as-coordinator uses this service while the coordinator is stopped. Do not mount a directory of the
  # server here, because the coordinator's settings can name programs that this service runs.
  operator:
    <<: *quorumseal
    profiles: [setup]
    logging:
      driver: none # The output can contain invitations and keys.

  # This service opens the published files for Caddy. A compromised coordinator can put symbolic links among those
  # files, so this container must have no secrets.
  bundles:
    image: caddy:2 # In production, pin this image by its digest.
    command: [caddy, file-server, --root, /published, --listen, ":8080"]
    user: "65534:65534"
    volumes: ["published:/published:ro"]
    read_only: true
    cap_drop: [ALL]
    cap_add: [NET_BIND_SERVICE] # The program has this file capability, and Linux refuses to start it otherwise.
    security_opt: ["no-new-privileges:true"]
    pids_limit: 256
    restart: unless-stopped

  # Caddy has the site's private keys, and reads no file of the coordinator. Do not mount another socket here, because
  # the coordinator could replace the dashboard's socket with a link to it.
  caddy:
    image: caddy:2 # In production, pin this image by its digest.
    environment:
      HOST: ${HOST}
      PASSWORD_HASH: ${PASSWORD_HASH:?Set PASSWORD_HASH in .env}
      BUNDLES: bundles:8080
      DASHBOARD: unix//dashboard/socket
    ports: ["80:80", "443:443"]
    volumes:
      - ./Caddyfile:/etc/caddy/Caddyfile:ro
      - dashboard:/dashboard:ro
      - certificates:/data
    group_add: ["10001"] # Only the coordinator's user and group can connect to the dashboard's socket.
    cap_drop: [ALL]
    cap_add: [NET_BIND_SERVICE]
    security_opt: ["no-new-privileges:true"]
    restart: unless-stopped

volumes:
  state: {}
  published: {}
  dashboard: {}
  certificates: {}
