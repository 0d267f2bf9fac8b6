# Runs one command for the other workflows, as root in a Debian container, because the make targets need Debian's packages.
# The image is Debian with GCC 16 as its compiler.
#
# The job starts that container itself instead of using `container:`, because the host's kernel has to be prepared first.
name: debian

on:
  workflow_call:
    inputs:
      command:
        description: a shell command to run in the checkout
        type: string
        required: true

permissions:
  contents: read

jobs:
  run:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # The upgrade tests extract earlier releases from the history.
          persist-credentials: false

      # The make targets use it to install helm, kubectl and actionlint. Without it, their tests are skipped.
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: ${{ runner.temp }}/micromamba-bin/micromamba
          init-shell: none
          generate-run-shell: false

      # Debian's Node.js is too old, so the container gets this one. It needs libatomic1.
      - uses: actions/setup-node@v7
        with:
          node-version: 26

      - name: Prepare the kernel
        run: |
          # Tests that run as an ordinary user create user namespaces, which Ubuntu restricts.
          sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0
          # The host's AppArmor profile for man would also confine the container's man. It may not be loaded.
          sudo apparmor_parser --remove /etc/apparmor.d/usr.bin.man || true

      # --privileged allows network namespaces, nftables and mounts, and --init reaps orphaned processes. The tests run
      # in a copy that root owns, because git refuses a repository of another user (safe.directory).
      - name: ${{ inputs.command }}
        env:
          COMMAND: ${{ inputs.command }}
        run: |
          docker run --rm --privileged --init --shm-size=1g --ulimit nofile=65536:65536 \
            --sysctl net.ipv6.conf.all.disable_ipv6=0 --env LANG=C.UTF-8 --env CI --env COMMAND \
            --volume "$GITHUB_WORKSPACE:/checkout:ro" \
            --volume "$RUNNER_TEMP/micromamba-bin/micromamba:/usr/local/bin/micromamba:ro" \
            --volume "$(dirname "$(command -v node)")/..:/opt/node:ro" \
            gcc:16 sh -ec '
              apt-get update -qq
              DEBIAN_FRONTEND=noninteractive apt-get install -qq --no-install-recommends make ca-certificates libatomic1
              ln -s /opt/node/bin/node /opt/node/bin/npm /usr/local/bin
              micromamba create --yes --quiet --prefix /opt/cmake --channel conda-forge cmake=4.4
              ln -s /opt/cmake/bin/cmake /usr/local/bin
              cp -R /checkout /cserf
              cd /cserf
              exec sh -ec "$COMMAND"'
