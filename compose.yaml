# A cluster of five on this machine, built from this source tree. Its web UI is at http://localhost:7374/.
#
#     docker compose up
#     docker compose exec seed serf members
#     docker compose up --detach --scale member=7
#     docker compose down
#
# WEB_UI_PORT chooses another port. With Podman, use "podman compose" or podman-compose. The members find each other by
# service name, so Podman needs its DNS server, aardvark-dns.
services:
  # Replicas cannot share a published port, so the member that serves the web UI is a service of its own.
  seed:
    build:
      context: .
      dockerfile: Dockerfile
    image: cserf:0.18.0
    # An agent that is stopping gives its jobs a minute, and then leaves the cluster.
    stop_grace_period: 90s
    pull_policy: build
    hostname: seed
    environment:
      SERF_AGENT_RETRY_JOIN: seed
    # Only on the loopback interface, because the web UI has no authentication.
    ports: ["127.0.0.1:${WEB_UI_PORT:-7374}:7374"]

  member:
    image: cserf:0.18.0
    stop_grace_period: 90s
    pull_policy: never
    depends_on: [seed]
    environment:
      SERF_AGENT_RETRY_JOIN: seed
    deploy:
      replicas: 4
