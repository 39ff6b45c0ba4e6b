# One coordinator; its settings, its log and what it publishes are in one volume.
# How to begin: docs/manuals/deploying.md.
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
    init: true # as process 1 it would not hear a signal while it starts
    stop_grace_period: 60s
    restart: unless-stopped

volumes:
  state: {}
