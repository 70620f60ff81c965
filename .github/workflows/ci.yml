# Runs .ci/run, which installs what it needs. See docs/internals/ci.md.
name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  test:
    runs-on: ubuntu-latest
    timeout-minutes: 95
    container:
      # The script installs Debian's packages of Chromium and etcd.
      image: node:26-bookworm
      # The tests kill processes, whose children need an init process to reap them. Chromium and
      # some benchmarks need more than the default 64 MB of /dev/shm.
      options: --init --shm-size 2g
    steps:
      - uses: actions/checkout@v5
        with:
          # Some jobs build earlier releases from the history.
          fetch-depth: 0
          persist-credentials: false
      - name: Let git use a checkout that belongs to the runner's user
        run: git config --global --add safe.directory '*'
      - run: bash .ci/run
