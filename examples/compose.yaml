# Three members behind a load balancer whose backends track the cluster:
#
#     docker compose --file examples/compose.yaml up
#
# http://localhost:8080/ is proxied to the web UI of one of the members, which stands in for your web server.
services:
  serf:
    image: cserf:0.18.0
    # An agent that is stopping gives its jobs a minute, and then leaves the cluster.
    stop_grace_period: 90s
    environment:
      SERF_AGENT_RETRY_JOIN: serf
      SERF_AGENT_FAILOVER_TIME: 500ms
      SERF_AGENT_SERVICES: '{"web": 7374}'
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
    # Only on the loopback interface, because the web UI behind it has no authentication.
    ports: ["127.0.0.1:8080:8080"]
    volumes: ["shared:/shared"]

  # The local agent for `serf render`. It declares no service, so it is not a backend.
  agent:
    image: cserf:0.18.0
    stop_grace_period: 90s
    environment:
      SERF_AGENT_RETRY_JOIN: serf
      SERF_AGENT_FAILOVER_TIME: 500ms

  # Rewrites the configuration when the members change, and signals HAProxy (PID 1 of the balancer) to reload it.
  # HAProxy ignores SIGUSR2 while it is starting or reloading. So the command waits until HAProxy catches that signal, and
  # then repeats it until there is a new worker.
  render:
    image: cserf:0.18.0
    user: root
    command:
      - serf
      - render
      - |
        -run=until grep -Eq '^SigCgt:.{14}[89a-f]' /proc/1/status; do sleep 1; done
        pidof haproxy | tr ' ' '\n' >/tmp/before
        until pidof haproxy | tr ' ' '\n' | grep -qvxFf /tmp/before; do kill -USR2 1; sleep 1; done
      - /haproxy.cfg.tmpl
      - /shared/haproxy.cfg
    network_mode: service:agent
    pid: service:balancer
    restart: on-failure
    volumes: ["shared:/shared", "./haproxy.cfg.tmpl:/haproxy.cfg.tmpl:ro"]

volumes:
  shared: {}
