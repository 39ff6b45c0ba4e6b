# Runs one coordinator. A single volume stores its settings, its transparency log, and the files that it publishes.
# For setup instructions, see docs/manuals/deploying.md.
name: quorumseal
services:
  coordinator:
    image: quorumseal
    build:
      context: ../..
      dockerfile: deploy/container/Containerfile
    ports: ["7443:7443"]
    volumes: ["state:/var/lib/quorumseal"]
    read_only: true
    tmpfs: ["/tmp:mode=1777,size=64m,noexec,nosuid,nodev"]
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    pids_limit: 256
    mem_limit: 1g
    init: true # As process 1, the coordinator would ignore signals during startup.
    stop_grace_period: 60s
    restart: unless-stopped

volumes:
  state: {}
