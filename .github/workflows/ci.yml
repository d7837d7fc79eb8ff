name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: true

jobs:
  # A verdict within ten minutes. The two parts run side by side, and the long job starts only if both pass.
  early:
    name: ${{ matrix.name }}
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    strategy:
      fail-fast: false
      matrix:
        include:
          - name: lint
            command: make WERROR=1 lint
          - name: build and unit tests
            command: |
              make WERROR=1 all
              make WERROR=1 unit ONLY='-n 4 -m "quick and not timing"'
              make WERROR=1 unit ONLY='-m "quick and timing"'
    container:
      image: debian:12
      options: --privileged --init # the unit tests create namespaces
    steps:
      - run: apt-get update && apt-get install -y ca-certificates git make
      - uses: actions/checkout@v4
      - run: make deps TIER=check
      - run: ${{ matrix.command }}

  check:
    needs: early
    runs-on: ubuntu-24.04
    timeout-minutes: 150
    container:
      image: debian:12
      # The tests create namespaces, and boot machines on overlays, which cannot lie on the container's own overlay.
      options: --privileged --init
      volumes: [/tmp, /var/cache]
    steps:
      - run: apt-get update && apt-get install -y ca-certificates git make
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # the tests of upgrades build earlier commits
      - run: .ci/run
      - uses: actions/upload-artifact@v4
        if: failure()
        with:
          name: results
          path: build/check
