# Runs the checks that every change must pass: one job for each step of .ci/run, the tests on arm64, and a scan for known
# vulnerabilities. The scan is not part of .ci/run, because it needs an online database.
name: ci
on:
  push:
    branches: [main]
  pull_request:
  workflow_call: # from release.yml
  schedule:
    - cron: "17 3 * * *" # new advisories can appear without a commit

permissions:
  contents: read

jobs:
  list:
    runs-on: ubuntu-latest
    timeout-minutes: 5
    outputs:
      steps: ${{ steps.list.outputs.steps }}
    steps:
      - uses: actions/checkout@v4
      - id: list
        run: echo "steps=$(.ci/run --list | jq -Rnc '[inputs]')" >>"$GITHUB_OUTPUT"

  step:
    name: ${{ matrix.step }}
    needs: list
    runs-on: ubuntu-latest
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix:
        step: ${{ fromJSON(needs.list.outputs.steps) }}
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
      - uses: actions/setup-go@v5
        with:
          go-version-file: go.mod
      - uses: mamba-org/setup-micromamba@v2 # .ci/run installs some programs from conda-forge
      - run: sudo -E env "PATH=$PATH" .ci/run tools "$STEP" # the lab needs root to create network namespaces
        env:
          STEP: ${{ matrix.step }}
      - if: matrix.step == 'packages'
        uses: actions/upload-artifact@v4
        with:
          name: sbom
          path: dist/*.cdx.json

  # The nightly part "arm64" uses an emulator, which does not reproduce the weaker memory ordering of real CPUs.
  arm64:
    runs-on: ubuntu-24.04-arm
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
      - uses: actions/setup-go@v5
        with:
          go-version-file: go.mod
      - run: FOCI_SYSTEM=1 go test -timeout 30m . ./client/... ./internal/...

  vulnerabilities:
    runs-on: ubuntu-latest
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-go@v5
        with:
          go-version-file: go.mod
      - run: go run golang.org/x/vuln/cmd/govulncheck@latest ./...
      - run: go -C csi run golang.org/x/vuln/cmd/govulncheck@latest ./...
