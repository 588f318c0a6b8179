# Three nodes on one machine, each in a container of its own. They form a cluster by themselves.
#   docker compose --file cluster/docker/compose.yaml up --detach --wait
#   docker compose --file cluster/docker/compose.yaml run --rm quorate cluster status
# Clients use the ports 8080, 8180 and 8280. The admin addresses and the first admin key stay inside.

name: quorate

x-node: &node
  image: ${QUORATE_IMAGE:-quorate}
  build:
    context: ../..
    dockerfile: cluster/docker/Dockerfile
  environment: [OPENAI_API_KEY]
  # A node exits with 0 when the engine stops it, and must still return with the engine.
  restart: unless-stopped
  healthcheck: {test: [CMD, quorate, probe, readyz], interval: 5s, timeout: 6s, start_period: 2m}
  # Longer than node.drain_ms and 25 seconds.
  stop_grace_period: 1m
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

services:
  node-1:
    <<: *node
    ports: ["127.0.0.1:8080:8080"]
    volumes:
      - ./node-1.toml:/etc/quorate/node.toml:ro
      - data-1:/var/lib/quorate
      - tallies:/dev/shm
      - bootstrap:/run/quorate/bootstrap
      - admin:/run/quorate/admin
  node-2:
    <<: *node
    ports: ["127.0.0.1:8180:8080"]
    volumes:
      - ./node-2.toml:/etc/quorate/node.toml:ro
      - data-2:/var/lib/quorate
      - tallies:/dev/shm
      - bootstrap:/run/quorate/bootstrap
  node-3:
    <<: *node
    ports: ["127.0.0.1:8280:8080"]
    volumes:
      - ./node-3.toml:/etc/quorate/node.toml:ro
      - data-3:/var/lib/quorate
      - tallies:/dev/shm
      - bootstrap:/run/quorate/bootstrap

  # For operators: `docker compose run --rm quorate …`.
  quorate:
    <<: *node
    profiles: [operators]
    command: [cluster, status]
    environment:
      QUORATE_SERVER: http://node-1:8081,http://node-2:8081,http://node-3:8081
      QUORATE_TOKEN_FILE: /run/quorate/admin/admin-token
    restart: "no"
    healthcheck: {disable: true}
    volumes:
      - admin:/run/quorate/admin:ro

volumes:
  data-1:
  data-2:
  data-3:
  # Memory that outlives a node's container while another one runs, so that a crash costs only the requests in flight.
  tallies:
    driver_opts: {type: tmpfs, device: tmpfs, o: "size=64m,mode=1777"}
  # The first admin key, which the founding node generates.
  admin:
  # The secret by which nodes join. The first node to start generates it.
  bootstrap:
