# Publishes a release when a version tag, such as v1.2.3, is pushed. `make dist` builds everything, and fails if the tag
# is not the version in meson.build. The image and the charts go to ghcr.io/OWNER, and the files to a GitHub release.
name: release

on:
  push:
    tags: ["v[0-9]*"]

permissions:
  contents: write # to create the release
  packages: write # to push the image and the charts

jobs:
  release:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false

      - name: Name the image
        run: echo "IMAGE=ghcr.io/${GITHUB_REPOSITORY_OWNER,,}/cserf:${GITHUB_REF_NAME#v}" >>"$GITHUB_ENV"

      # Debian's Node.js is too old, so the container gets this one. It needs libatomic1.
      - uses: actions/setup-node@v7
        with:
          node-version: 26

      # Packages built on Debian 12 also install on 13. It has no kubectl, so the container gets the runner's.
      # --privileged lets podman assemble the image. The copy belongs to root, because git refuses another user's.
      - name: make dist
        run: |
          docker run --rm --privileged --init --env IMAGE --env LANG=C.UTF-8 \
            --volume "$GITHUB_WORKSPACE:/checkout" --volume "$(command -v kubectl):/usr/local/bin/kubectl:ro" \
            --volume "$(dirname "$(command -v node)")/..:/opt/node:ro" \
            debian:12 sh -ec '
              apt-get update -qq
              DEBIAN_FRONTEND=noninteractive apt-get install -qq --no-install-recommends make git libatomic1
              ln -s /opt/node/bin/node /opt/node/bin/npm /usr/local/bin
              cp -R /checkout /cserf
              cd /cserf
              make dist
              cp -R dist /checkout/
              chown -R --reference=/checkout /checkout/dist'

      # The image comes first, so that published manifests never refer to a missing image.
      - name: Upload
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          skopeo login --username "$GITHUB_ACTOR" --password-stdin "${IMAGE%%/*}" <<<"$GH_TOKEN"
          tools/publish "${IMAGE%/*}" "dist/release/cserf-image-${IMAGE##*:}.oci.tar"
          gh release create "$GITHUB_REF_NAME" --verify-tag --title "cserf ${IMAGE##*:}" \
            --notes-file dist/release-notes.md dist/release/*
