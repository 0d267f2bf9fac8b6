# The container images, for Docker and Podman. docs/install.md says how to run them.
#
#     docker build --tag cserf:0.18.0 .
#     docker build --tag cserf:0.18.0-minimal --target minimal .
#
# The build stage runs on the builder's own architecture and cross-compiles for --platform, so it
# needs no emulator. Docker needs its buildx plugin for that, and Podman 4.3 must be told the builder's
# platform, as in --build-arg BUILDPLATFORM=linux/amd64.
#
# Docker's legacy builder leaves BUILDPLATFORM empty and rejects an empty platform, while Podman 4.3
# rejects a plain "linux" but does not see this ARG.
ARG NATIVE_PLATFORM=linux
FROM --platform=${BUILDPLATFORM:-$NATIVE_PLATFORM} debian:12-slim AS build
WORKDIR /source
COPY tools/c-compiler tools/install-packages tools/packages.txt tools/
RUN chmod +x tools/c-compiler tools/install-packages && tools/install-packages build image
ARG TARGETARCH
RUN case ${TARGETARCH:=$(dpkg --print-architecture)} in \
    arm) echo armhf ;; \
    ppc64le) echo ppc64el ;; \
    *) echo "$TARGETARCH" ;; \
    esac >/target && tools/install-packages "cross-$(cat /target)"
COPY . .
RUN sh tools/make-executable
RUN tools/build-release "$(cat /target)" && image/lay-out "$(cat /target)" /image

# The static binary and the archive that installs it: docker build --target binary --output dist .
FROM scratch AS binary
COPY --from=build /image/binary /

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
ARG VERSION=0.18.0 REVISION=unknown
LABEL org.opencontainers.image.title="cserf" \
      org.opencontainers.image.description="A Serf agent in C, without a shell" \
      org.opencontainers.image.licenses="MPL-2.0" \
      org.opencontainers.image.version="$VERSION" \
      org.opencontainers.image.revision="$REVISION"

# The same plus busybox. As the last stage, this is the default target.
FROM minimal AS default
COPY --from=build /image/busybox /
LABEL org.opencontainers.image.description="A Serf agent in C, with busybox for event handlers"
