# HAProxy, with nothing of cserf in it: docker build --tag cserf-haproxy:example examples/pod-proxy
FROM debian:12-slim
RUN apt-get update && apt-get install --yes --no-install-recommends haproxy && rm -rf /var/lib/apt/lists/*
