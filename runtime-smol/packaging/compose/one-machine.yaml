# Lode on one machine:    docker compose --file one-machine.yaml up --detach
#
# S3 is on port 9000. The first start makes a root key. To read it, run:
#
#     docker compose --file one-machine.yaml cp lode:/data/lode.sys/root.key - | tar -xO
#
# To choose it yourself, set LODE_ROOT_KEY and LODE_ROOT_SECRET, for example in a file .env beside this one.
name: lode

services:
  lode:
    image: localhost/lode:latest
    command: server /data --console-address :9001
    environment:
      LODE_ROOT_KEY: ${LODE_ROOT_KEY:-}
      LODE_ROOT_SECRET: ${LODE_ROOT_SECRET:-}
      LODE_BUCKETS: ${LODE_BUCKETS:-}
    ports:
      - "9000:9000"
      - "127.0.0.1:9001:9001"
    volumes:
      - data:/data
    healthcheck:
      test: [CMD, lode, health]
      interval: 10s
      timeout: 10s
      start_period: 1m
    # The server ends when the disk with its catalog fails, and recovers at the next start.
    restart: unless-stopped
    stop_grace_period: 1m
    read_only: true
    tmpfs: [/tmp]
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]

volumes:
  data:
