# Shared by run and nightly: one step per line, each with its time.

set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
export CGO_ENABLED=${CGO_ENABLED:-0}
# Much of a run is compiling. With -trimpath the builds of other commits and folders share what is
# compiled; no step needs tables for a debugger. Results of tests are never taken from the cache.
export GOFLAGS="${GOFLAGS:-} -trimpath -gcflags=all=-dwarf=false -ldflags=-w -count=1"
# The long system suites are skipped without this.
export FOCI_SYSTEM=1

started=$SECONDS

# step NAME COMMAND… runs the command and says how long it took. A function is one that
# returns its failures: "set -e" does not hold within it.
step() {
  local name=$1 from=$SECONDS
  shift
  echo "=== $name: $*"
  if "$@"; then
    echo "--- $name: $((SECONDS - from)) s, $((SECONDS - started)) s in all"
  else
    local status=$?
    echo "--- $name: FAILED after $((SECONDS - from)) s with status $status" >&2
    exit "$status"
  fi
}

# formatted prints files that gofumpt would change, and fails if there are any.
formatted() {
  local out
  out=$(git ls-files -z '*.go' | xargs -0 go tool gofumpt -l)
  [ -z "$out" ] || { echo "gofumpt -w these:"; echo "$out"; return 1; } >&2
}

# generated fails when go generate changes a tracked file.
generated() {
  go generate ./... && git diff --exit-code
}

# compatible fails if the tree lacks a Go name, command, flag, exit code, JSON field, setting,
# environment variable or metric of a release in test/compat/releases.txt. It needs the git history.
compatible() { FOCI_APIDIFF=1 go test -timeout 15m ./test/compat; }

# cross_compiled builds for the platforms in docs/getting-started/install.md on which no test runs. On Windows
# only the public packages and the command are supported.
cross_compiled() {
  build_for linux arm64 ./... &&
    build_for darwin arm64 ./... &&
    build_for windows amd64 . ./client/... ./cmd/foci
}

# build_for OS ARCH PACKAGE… compiles the packages and the module blobfoci for one platform.
build_for() {
  echo "build for $1/$2"
  GOOS=$1 GOARCH=$2 go build "${@:3}" && GOOS=$1 GOARCH=$2 go -C blobfoci build ./...
}

# raced runs packages with goroutines of their own under the race detector,
# which needs cgo and so a C compiler: without one it says so and goes on. The
# invariants of the machines are checked there too, and free buffers overwritten.
raced() {
  if ! command -v "${CC:-gcc}" >/dev/null; then
    echo "no C compiler: the race detector is skipped" >&2
    return 0
  fi
  local found
  # The longest goes first, so that the others run beside it. Packages that are not there
  # yet give a warning, not an error.
  found=$(go list ./client/... ./internal/storage/... ./internal/transport/... ./internal/base/... ./internal/cluster/{peer,membership,oprunner,pathfinder,renewal} ./internal/node/... ./internal/core/txn/... 2>/dev/null)
  # What tries one crash after the other, or waits for seconds, has run without the detector.
  local skip='Crash|EveryOperation|FullDisk|DiskErrorAtStart|ConformanceCompacting|LeftBehind|AskedComparison'
  # Nor is there time for much content, which the detector makes ten times slower, but by night.
  [ "${1:-}" = all ] || skip+='|Redescribe|LargeObject|ManyPages|OpenPins|OpenLongLog|OpenNeverMixes|InParts|PartSizes|MoveWithoutOneNode|AreCompared|TestOpen$|KeepTheirBytes|TestUpload|TestBucket|FaultsOfFiles|ScrubFindsBadRecords|LivingIsCounted|ForgetInLogOrder'
  # The same goes for these, which take the detector 10 to 30 s each.
  [ "${1:-}" = all ] || skip+='|BackendIsAdded|NodeLostInTransfer|ListedMetadata|RandomFrames|FuzzAsking'
  # shellcheck disable=SC2086
  CGO_ENABLED=1 go test -race -short -timeout 15m -tags invariants,poison -skip "$skip" $found
}

# fuzzed SECONDS [N] runs all fuzz targets, one after the other, each for its share
# of that time: a further target must not make every check longer. With N it runs each
# N-th, others for the next commit: to build one takes longer than its share. Making
# interesting inputs small is cut short: else it takes most of the time.
fuzzed() {
  local list pkg target share out failed=0 n=${2:-1}
  list=$(fuzz_targets | awk -v n="$n" -v at="$(($(git rev-list --count HEAD) % n))" 'NR % n == at')
  share=$(($1 * 1000 / $(wc -l <<<"$list")))ms
  out=$(mktemp)
  while read -r pkg target; do
    echo "fuzz $pkg $target for $share"
    go test "$pkg" -run '^$' -fuzz "^$target\$" -fuzztime "$share" -fuzzminimizetime 10x | tee "$out" || fuzz_timeout "$out" || failed=1
  done <<<"$list"
  rm -f "$out"
  return $failed
}

# fuzz_timeout reports whether a target has failed only because its time was over, as now
# and then before Go 1.27 (golang/go#75804): then no input is to blame.
fuzz_timeout() { grep -qx ' *context deadline exceeded' "$1" && ! grep -q 'Failing input' "$1"; }

# fuzz_targets prints "package FuzzName" for each target.
fuzz_targets() {
  git grep -oE '^func Fuzz[A-Za-z0-9_]+' -- '*_test.go' | sed -E 's|^|./|; s|/[^/]+:func | |' | sort
}

# need PROGRAM=PACKAGE… installs the packages of programs that are missing, where this is a Debian.
need() {
  local pair missing=()
  for pair; do
    command -v "${pair%=*}" >/dev/null || missing+=("${pair#*=}")
  done
  [ ${#missing[@]} -gt 0 ] && command -v apt-get >/dev/null || return 0
  (apt-get -qq update && DEBIAN_FRONTEND=noninteractive apt-get -qq install -y --no-install-recommends "${missing[@]}") >/dev/null
}

# tools installs what tests skip without. With "helm" it also builds Helm, which takes minutes.
tools() {
  need promtool=prometheus man=man-db ip=iproute2 nft=nftables aws=awscli rclone=rclone restic=restic s3cmd=s3cmd \
    mkfs.ext4=e2fsprogs mount=mount fsfreeze=util-linux || return 1
  if [ "${1:-}" = helm ] && ! command -v helm >/dev/null; then
    go install helm.sh/helm/v3/cmd/helm@v3.22.2 && PATH=$PATH:$(go env GOPATH)/bin
  fi
}

# in_lab LENGTH TIMEOUT runs the scenarios in network namespaces.
in_lab() {
  tools || return 1
  FOCI_LAB=$1 go test -count=1 -parallel 4 -timeout "$2" ./test/lab
}

# s3_clients has SDKs and programs that speak S3 work with a cluster, and runs the suite of
# versitygw, of which test/s3clients/testdata/passing.txt must pass.
s3_clients() { go -C test/s3clients test -count=1 -timeout 15m ./...; }

# mutated runs each rule's test with the rule on, and with it switched off, where
# the test must fail.
mutated() { FOCI_MUTANTS=run go test -count=1 -parallel 4 -timeout 15m ./test/mutants; }

# reproducible builds the binary from two copies of the tracked files, in folders
# of other names, and wants the same bytes. With "cold" the second build shares
# no cache with the first.
reproducible() {
  local at same
  at=$(mktemp -d)
  mkdir -p "$at/one" "$at/two/deeper"
  git ls-files -z | tar --null -T - -c | tee >(tar -x -C "$at/one") | tar -x -C "$at/two/deeper"
  (cd "$at/one" && go build -trimpath -buildvcs=false -o "$at/a" ./cmd/foci)
  (
    cd "$at/two/deeper"
    [ "${1:-}" != cold ] || export GOCACHE=$at/cache
    go build -trimpath -buildvcs=false -o "$at/b" ./cmd/foci
  )
  same=0
  cmp "$at/a" "$at/b" || same=1
  mkdir -p dist
  mv "$at/a" dist/foci
  rm -rf "$at"
  return $same
}

# bill writes the bill of materials of the binary that reproducible left,
# dist/foci.cdx.json (CycloneDX), wants each module of the binary in it, and
# lists the direct dependencies for which there is something newer.
bill() {
  local mod version rest
  go run github.com/CycloneDX/cyclonedx-gomod/cmd/cyclonedx-gomod@v1.10.0 bin -json -std -output dist/foci.cdx.json dist/foci || return 1
  go version -m dist/foci | awk '$1 == "dep" { print $2, $3 }' | while read -r mod version rest; do
    grep -qF "\"pkg:golang/$mod@$version" dist/foci.cdx.json || { echo "$mod $version is not in the bill of materials" >&2; return 1; }
  done || return 1
  go list -m -u -f '{{if not .Indirect}}{{if .Update}}{{.Path}} {{.Version}}: {{.Update.Version}} is there{{end}}{{end}}' all
}
