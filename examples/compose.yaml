# Three members, and a load balancer that follows them:
#
#     docker compose --file examples/compose.yaml up
#
# http://localhost:8080/ leads to the page of one of the members. Your web server takes its place.
services:
  serf:
    image: cserf:0.3.0
    environment:
      SERF_AGENT_RETRY_JOIN: serf
      SERF_AGENT_TAG_ROLE: web
    deploy:
      replicas: 3

  balancer:
    image: haproxy:lts
    user: root
    command:
      - sh
      - -c
      - |
        until [ -s /shared/haproxy.cfg ]; do sleep 1; done
        exec haproxy -W -db -f /shared/haproxy.cfg
    ports: ["8080:8080"]
    volumes: ["shared:/shared"]

  # Members with other roles are not behind the balancer. This one answers `serf render`.
  agent:
    image: cserf:0.3.0
    environment:
      SERF_AGENT_RETRY_JOIN: serf

  # Writes the configuration when a member comes or goes. Process 1 of the balancer then reads it again.
  render:
    image: cserf:0.3.0
    user: root
    command: [serf, render, "-run=kill -USR2 1", /haproxy.cfg.tmpl, /shared/haproxy.cfg]
    network_mode: service:agent
    pid: service:balancer
    restart: on-failure
    volumes: ["shared:/shared", "./haproxy.cfg.tmpl:/haproxy.cfg.tmpl:ro"]

volumes:
  shared: {}
