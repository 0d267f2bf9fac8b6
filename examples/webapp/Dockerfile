# The application of docs/tutorial.md: docker build --tag cserf-webapp:tutorial examples/webapp
FROM debian:12-slim
RUN apt-get update && apt-get install --yes --no-install-recommends python3 && rm -rf /var/lib/apt/lists/*
COPY app.py /
RUN chmod 644 /app.py
USER 65534:65534
ENTRYPOINT ["/usr/bin/python3", "-u", "/app.py"]
