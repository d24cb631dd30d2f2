name: nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  nightly:
    strategy:
      fail-fast: false
      matrix:
        part: [simulation, chaos, flips, properties, orders, walks, absences, pushes, fuzz, machines, audit]
        runner: [ubuntu-24.04]
        include:
          # No other check compiles for ARM64 before a release.
          - part: packages
            runner: ubuntu-24.04-arm
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 180
    container:
      image: rust:1.95-bookworm
      # These parts create namespaces. Without the privileges, they skip those checks.
      options: --init ${{ contains(fromJSON('["machines", "packages"]'), matrix.part) && '--privileged' || '' }}
    steps:
      - uses: actions/checkout@v4
        with:
          # Upgrade tests build an earlier release.
          fetch-depth: 0
      - uses: actions/setup-node@v4
        with:
          node-version: 20
      - run: .ci/install runner
      - run: .ci/nightly ${{ matrix.part }}
      - if: failure() && matrix.part == 'fuzz'
        uses: actions/upload-artifact@v4
        with:
          name: fuzz-inputs
          path: fuzz/artifacts
