# A cluster of three servers, with RabbitMQ and PostgreSQL. It shows how the parts fit together. To survive the loss of a
# machine, run each server on a machine of its own, and give PostgreSQL a standby.
#
# There are no default passwords. Make them once, in a file .env beside this one, and keep it:
#
#     (umask 077; for name in LODE_ROOT_KEY LODE_ROOT_SECRET RABBITMQ_PASSWORD POSTGRES_PASSWORD; do
#         echo "$name=$(openssl rand -hex 20)"
#     done; echo "LODE_CLUSTER_KEY=$(docker run --rm localhost/lode:latest cluster-key)") > .env
#     docker compose --file cluster.yaml up --detach
#
# S3 is on the ports 9000, 9010 and 9020. Each of them has all objects.
name: lode-cluster

x-server: &server
  image: localhost/lode:latest
  environment:
    LODE_ROOT_KEY: ${LODE_ROOT_KEY:?see the head of cluster.yaml}
    LODE_ROOT_SECRET: ${LODE_ROOT_SECRET:?see the head of cluster.yaml}
    LODE_BUCKETS: ${LODE_BUCKETS:-}
    # These stand for --cluster-key, --bus and --catalog, which all users of the machine could see.
    LODE_CLUSTER_KEY: ${LODE_CLUSTER_KEY:?see the head of cluster.yaml}
    RABBITMQ_SERVER: amqp://lode:${RABBITMQ_PASSWORD:?see the head of cluster.yaml}@rabbitmq:5672
    LODE_CATALOG: postgres://lode:${POSTGRES_PASSWORD:?see the head of cluster.yaml}@postgres:5432/lode
  depends_on:
    rabbitmq: { condition: service_healthy }
    postgres: { condition: service_healthy }
  healthcheck:
    test: [CMD, lode, health]
    interval: 10s
    timeout: 10s
    start_period: 1m
  restart: unless-stopped
  stop_grace_period: 1m
  read_only: true
  tmpfs: [/tmp]
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

services:
  lode-1:
    <<: *server
    command: server /data --cluster-address 0.0.0.0:9002 --advertise lode-1:9002
    ports: ["9000:9000", "127.0.0.1:9001:9001"]
    volumes: ["data-1:/data"]

  lode-2:
    <<: *server
    command: server /data --cluster-address 0.0.0.0:9002 --advertise lode-2:9002
    ports: ["9010:9000", "127.0.0.1:9011:9001"]
    volumes: ["data-2:/data"]

  lode-3:
    <<: *server
    command: server /data --cluster-address 0.0.0.0:9002 --advertise lode-3:9002
    ports: ["9020:9000", "127.0.0.1:9021:9001"]
    volumes: ["data-3:/data"]

  # Lode keeps nothing in the broker that must outlast a restart.
  rabbitmq:
    # The newest series that Lode is tested with.
    image: rabbitmq:4.2
    environment:
      RABBITMQ_DEFAULT_USER: lode
      RABBITMQ_DEFAULT_PASS: ${RABBITMQ_PASSWORD:?see the head of cluster.yaml}
    healthcheck:
      # RabbitMQ's own tools, run as root while it starts, leave a cookie file that it cannot read.
      test: [CMD, bash, -c, ": </dev/tcp/127.0.0.1/5672"]
      interval: 5s
      start_period: 1m
    restart: unless-stopped

  postgres:
    image: postgres:15
    environment:
      POSTGRES_USER: lode
      POSTGRES_PASSWORD: ${POSTGRES_PASSWORD:?see the head of cluster.yaml}
    volumes: ["catalog:/var/lib/postgresql/data"]
    healthcheck:
      test: [CMD, pg_isready, --host, 127.0.0.1, --username, lode]
      interval: 5s
      start_period: 1m
    restart: unless-stopped

volumes:
  data-1:
  data-2:
  data-3:
  catalog:
