# The container images, for `podman build` and `docker build`:
#
#     podman build --tag cserf:0.4.0 .
#     podman build --tag cserf:0.4.0-minimal --target minimal .
#
# `make image` builds both from Debian's packages alone, without a registry. docs/containers.md
# lists their contents.

FROM --platform=$BUILDPLATFORM debian:12-slim AS build
ARG TARGETARCH
WORKDIR /source
COPY tools/install-packages tools/packages.txt tools/
RUN if [ "${TARGETARCH:-native}" = "$(dpkg --print-architecture)" ]; then echo native; \
    else echo "${TARGETARCH:-native}"; fi >/target && \
    tools/install-packages build image $(grep -q native /target || echo cross)
COPY . .
RUN tools/build-release "$(cat /target)" && image/lay-out "$(cat /target)" /image

# Only the binary, the CA certificates and their licenses. There is no shell, so event handlers and
# `kubectl exec ... sh` do not work.
FROM scratch AS minimal
COPY --from=build /image/minimal /
ENV PATH=/app:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin HOME=/home/serf \
    SERF_APPDIR=/app SERF_CONFDIR=/etc/serf SERF_AGENT_HTTP_ADDR=:7374 \
    SERF_AGENT_RETRY_WATCH=true
USER 7946:7946
EXPOSE 7946/tcp 7946/udp 7374/tcp
ENTRYPOINT ["/app/boot"]
ARG VERSION=unknown REVISION=unknown
LABEL org.opencontainers.image.title="cserf" \
      org.opencontainers.image.description="A Serf agent in C, without a shell" \
      org.opencontainers.image.licenses="MPL-2.0" \
      org.opencontainers.image.version="$VERSION" \
      org.opencontainers.image.revision="$REVISION"

# The same plus busybox. As the last stage, this is the default target.
FROM minimal AS default
COPY --from=build /image/busybox /
LABEL org.opencontainers.image.description="A Serf agent in C, with busybox for event handlers"
