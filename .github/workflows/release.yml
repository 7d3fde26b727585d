# Publishes a release when a tag such as v1.2.3 is pushed and the tagged commit passes CI.
name: release
on:
  push:
    tags: ["v[0-9]*"]

permissions:
  contents: read

jobs:
  ci:
    uses: ./.github/workflows/ci.yml

  # CI builds neither the other platforms nor the older releases.
  nightly:
    runs-on: ubuntu-latest
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
      - uses: actions/setup-go@v5
        with:
          go-version-file: go.mod
      - uses: mamba-org/setup-micromamba@v2
      - run: sudo -E env "PATH=$PATH" .ci/nightly platforms releases

  files:
    needs: [ci, nightly]
    runs-on: ubuntu-latest
    timeout-minutes: 60
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
      - uses: actions/setup-go@v5
        with:
          go-version-file: go.mod
      - uses: mamba-org/setup-micromamba@v2
      - run: sudo -E env "PATH=$PATH" bash -c 'source .ci/steps.sh && release_tools'
      - run: deploy/release.sh --publish
        env:
          GITHUB_TOKEN: ${{ secrets.GITHUB_TOKEN }}

  image:
    needs: files
    runs-on: ubuntu-latest
    timeout-minutes: 120 # the arm64 image is built under emulation
    strategy:
      fail-fast: false
      matrix:
        include:
          - {file: deploy/Containerfile, suffix: ""}
          - {file: deploy/csi/Containerfile, suffix: -csi}
    permissions:
      contents: read
      packages: write
    steps:
      - uses: actions/checkout@v4
      - id: source
        run: echo "version=$(deploy/release.sh --version)" >>"$GITHUB_OUTPUT"
      - uses: docker/setup-qemu-action@v3
      - uses: docker/setup-buildx-action@v3
      - uses: docker/login-action@v3
        with:
          registry: ghcr.io
          username: ${{ github.actor }}
          password: ${{ secrets.GITHUB_TOKEN }}
      - uses: docker/build-push-action@v6
        with:
          context: .
          file: ${{ matrix.file }}
          platforms: linux/amd64,linux/arm64
          tags: ghcr.io/${{ github.repository }}${{ matrix.suffix }}:${{ steps.source.outputs.version }}
          labels: org.opencontainers.image.version=${{ steps.source.outputs.version }}
          push: true
