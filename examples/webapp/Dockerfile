# The application of docs/tutorial.md. Build it from the root of the source tree, which has the client:
#
#     docker build --tag cserf-webapp:tutorial --file examples/webapp/Dockerfile .
FROM debian:12-slim
RUN apt-get update && \
    apt-get install --yes --no-install-recommends gunicorn python3-apscheduler python3-cachetools python3-flask && \
    rm -rf /var/lib/apt/lists/*
WORKDIR /srv/webapp
# The client has no dependencies, so a copy does the same as `pip install`.
COPY clients/python/cserf cserf
COPY examples/webapp/app.py .
RUN chmod -R a+rX .
USER 65534:65534
ENTRYPOINT ["/usr/bin/gunicorn", "--workers=3", "--bind=:8080", "--worker-tmp-dir=/dev/shm", "app:app"]
