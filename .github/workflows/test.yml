# Runs .ci/run on a GitHub-hosted runner, and the README's commands directly on Ubuntu.
name: test

on:
  push:
    branches: [main]
  pull_request:
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  test:
    uses: ./.github/workflows/debian.yml
    with:
      command: .ci/run

  ubuntu:
    runs-on: ubuntu-26.04 # the first with Clang 22
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0
          persist-credentials: false

      # These run with Ubuntu's defaults, under which an ordinary user cannot create namespaces.
      - run: make up
      - run: make check
      - run: make down
      - run: make release && dist/serf version

      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - run: sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
      - run: make test
