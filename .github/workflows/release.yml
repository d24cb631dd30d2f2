name: release

on:
  push:
    tags: ["v[0-9]*"]

permissions:
  contents: read

jobs:
  packages:
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 240
    container:
      # The system of the build decides the oldest glibc.
      image: rust:1.95-bookworm
      # The check of the name lookup creates namespaces. Without the privileges, it is skipped.
      options: --init --privileged
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-node@v4
        with:
          node-version: 20
      - run: packaging/publish "$GITHUB_REF_NAME" check
      - run: .ci/install runner
      - run: .ci/install tools
      - run: packaging/build release
      - run: packaging/check
      - uses: actions/upload-artifact@v4
        with:
          name: packages-${{ matrix.runner }}
          path: target/packages/release

  images:
    needs: packages
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 120
    permissions:
      contents: read
      packages: write
    steps:
      - uses: actions/checkout@v4
      - uses: docker/login-action@v3
        with:
          registry: ghcr.io
          username: ${{ github.actor }}
          password: ${{ github.token }}
      - run: packaging/publish "$GITHUB_REF_NAME" image "ghcr.io/$GITHUB_REPOSITORY"

  publish:
    needs: images
    runs-on: ubuntu-24.04
    permissions:
      contents: write
      packages: write
    steps:
      - uses: actions/checkout@v4
      - uses: actions/download-artifact@v4
        with:
          path: target/packages
      - uses: docker/login-action@v3
        with:
          registry: ghcr.io
          username: ${{ github.actor }}
          password: ${{ github.token }}
      - run: packaging/publish "$GITHUB_REF_NAME" manifest "ghcr.io/$GITHUB_REPOSITORY"
      - run: packaging/publish "$GITHUB_REF_NAME" files target/packages
        env:
          GH_TOKEN: ${{ github.token }}
