# shellcheck shell=bash
# The checks that .ci/run and .ci/nightly share. Each function must return its failures explicitly, because
# "set -e" does not apply inside a step.

set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
# shellcheck source=runner.sh
source .ci/runner.sh
# shellcheck source=tools.sh
source .ci/tools.sh

export CGO_ENABLED=${CGO_ENABLED:-0}
# Compiling takes much of a run. -trimpath lets other commits and directories share the build cache.
# No step needs debug information, so DWARF is off. -count=1 disables cached test results.
export GOFLAGS="${GOFLAGS:-} -trimpath -gcflags=all=-dwarf=false -ldflags=-w -count=1"
# The slow tests and the system suites are skipped without this.
export FOCI_SYSTEM=1

# unskipped COMMAND… runs a verbose go test. It also fails if a test is skipped, or if a package has run no test,
# because go test reports success in both cases.
unskipped() {
  local out status=0
  out=$(mktemp)
  "$@" | tee "$out" || status=1
  ! grep -e '--- SKIP' -e 'no tests to run' "$out" || status=1
  grep -q -e '^--- PASS' -e '^--- FAIL' "$out" || { echo "no test has run" >&2; status=1; }
  rm -f "$out"
  return $status
}

# formatted prints files that gofumpt would change, and fails if there are any.
formatted() {
  local out
  out=$(git ls-files -z '*.go' | xargs -0 go tool gofumpt -l) || return 1
  [ -z "$out" ] || { echo "gofumpt -w these:"; echo "$out"; return 1; } >&2
}

# in_module DIRECTORY COMMAND… runs the command in a nested module. A temporary workspace lets the module share the
# compiled packages of the main module, which Go would otherwise compile again as a dependency.
in_module() {
  local -x GOWORK
  GOWORK=$(mktemp -d -p "$scratch")/go.work
  # A workspace hides missing requirements, so go list checks the module's own go.mod and go.sum.
  GOWORK=off go -C "$1" list -deps -test ./... >/dev/null && go work init "$PWD" "$PWD/$1" || return 1
  # In a workspace, a dependency of Pebble selects an old genproto, whose packages conflict with those that gRPC imports.
  go work edit -replace google.golang.org/genproto=google.golang.org/genproto@v0.0.0-20250715232539-7130f93afb79 &&
    (cd "$1" && "${@:2}")
}

# in_modules COMMAND… runs the command in each module, except those of the benchmarks.
in_modules() {
  local module
  "$@" || return 1
  for module in blobfoci csi test/s3clients; do
    in_module "$module" "$@" || return 1
  done
}

# analyzed runs the checks of go vet and of staticcheck.
analyzed() {
  go test -timeout 60m -tags analyze ./internal/testing/analyze &&
    go build -tags analyze -o "$scratch/analyze" ./internal/testing/analyze &&
    in_modules "$scratch/analyze" -tags analyze ./...
}

# cross_compiled builds for the platforms that TestPlatforms type-checks.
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

# packaged builds the files of a release in dist/ and checks them. FOCI_TARGET limits the release to one platform. CI does
# not publish the packages, so it uses the fastest compression. It also omits profile-guided optimization, which would
# compile every package again.
packaged() { FOCI_PGO=off DPKG_DEB_COMPRESSOR_LEVEL=1 deploy/release.sh --no-image && FOCI_DIST=$PWD/dist go test -timeout 60m -run TestReleaseFiles ./test/deploy; }

# scripts_checked lints the shell scripts, the GitHub workflows and the configuration of GoReleaser.
scripts_checked() {
  git ls-files -z '*.sh' .ci/run .ci/nightly | xargs -0 shellcheck --external-sources --source-path=SCRIPTDIR &&
    actionlint && goreleaser check
}

# These packages run under the race detector.
concurrent=(./internal/storage/... ./internal/node/... ./internal/filesys/... ./client/... ./internal/transport/...
  ./internal/identity/account ./internal/identity/openid
  ./internal/base/... ./internal/cluster/{peer,membership,oprunner,pathfinder,renewal} ./internal/core/txn/...)

# Only the nightly run adds these packages, because they would compile the whole server for the detector.
assembled=(./internal/console/portal ./internal/server/container)

# Most tests in these packages make no concurrent calls, and run several times slower under the race detector.
large=(./client ./internal/storage/store ./internal/node ./internal/filesys/fusefs)

# In the large packages, CI runs only the tests that match this pattern under the detector. The first two lines select
# tests with concurrent calls. The other lines add a test for each background service and each read or write path.
racing='Concurrent|Race|Racing|AtOnce|Async|Future|Cancel|Close|Callback|Turn|Competing|Beside|During|While|Forwarder|Many(Callers|Puts|Pending)'
racing+='|ManyAppends|GivenUp|AppendsToAVersion|AsHistoryIsRead|ListingModel|TestAwait|LatePart|NeverVotes|ReleasesWaiters|VectoredAppends'
racing+='|OrderOfOneSession|TwoOperators|CrowdReturns|DiskFails|LostBackendIsFilled|MissedWritesAreBrought|ErasedVersionIsFreed|EncryptedPuts'
racing+='|ChangesOfVersionsAndLocks|CredentialIsRenewed|RotationReaches|PutGetAppendRemove|TestListing$|TestCopy$|TestWait$|BadRecordsAreReplaced'
racing+='|ConformanceOnDisk|SealInLogOrder|TestCompaction$|EncryptedForms|ShardsMove|HungDisk|HintsArePaced|TestForwarding$|TestPosix|AcrossMounts'

# raced ci|all runs tests under the race detector, which needs a C compiler. The build tags also enable the
# invariant checks of the state machines, overwrite freed buffers, and select the zstd in Go that releases use.
raced() {
  # Skip tests that iterate over crash points, wait for seconds or measure memory. They also run without the
  # detector.
  local skip='Crash|EveryOperation|FullDisk|DiskErrorAtStart|ConformanceCompacting|LeftBehind|AskedComparison|ManyVersionsOfOneKey'
  local run=. packages=("${concurrent[@]}" "${assembled[@]}") others status=0
  if [ "$1" = ci ]; then
    run=$racing packages=("${concurrent[@]}")
    # These tests have a lot of data, and take 10 s or more under the detector.
    skip+='|TestBucket|TestUpload|NothingGoesOnAfterClose|RandomFrames|FuzzAsking|ShortLives|DoubtsOutlive|OneRottenRecord|ManyIgnoredRecords'
    skip+='|FullTreeGrows|CheckFindsDamage|TestRandomAccess|TenThousandUnauthenticated|ConversionIsLinear|DoesNotSeek'
    skip+='|PoolIsBounded|InterruptedPrefill|ReclaimKeepsSnapshots|IncompleteSnapshots|LeakedBlocks|TestLargeDirectory'
    skip+='|CompressionHalves|UnauthenticatedMemory'
  fi
  local test=(env CGO_ENABLED=1 GORACE=atexit_sleep_ms=0 go test -race -short -timeout 40m -tags "invariants,poison,pebblegozstd" -skip "$skip")
  test+=("-ldflags=-w -linkmode=internal") # Linking without the C linker saves a third of the time.
  mapfile -t others < <(go list "${packages[@]}" | grep -vxFf <(go list "${large[@]}"))
  [ ${#others[@]} -gt 0 ] || return 1
  # The tests of ./client need all CPUs of a small machine, so the large packages run one at a time.
  "${test[@]}" -p 1 -run "$run" "${large[@]}" || status=1
  "${test[@]}" "${others[@]}" || status=1
  return $status
}

# fuzzed SECONDS runs the fuzz targets in sequence and divides SECONDS among them, so that adding
# a target does not lengthen the run. Input minimization is limited, because it would otherwise use
# most of the time.
fuzzed() {
  local list pkg target share failed=0
  list=$(fuzz_targets)
  share=$(($1 * 1000 / $(wc -l <<<"$list")))ms
  while read -r pkg target; do
    echo "fuzz $pkg $target for $share"
    # The package may belong to another module, so the test runs in the package's directory.
    go -C "$pkg" test -run '^$' -fuzz "^$target\$" -fuzztime "$share" -fuzzminimizetime 10x || failed=1
  done <<<"$list"
  return $failed
}

# fuzz_targets prints "DIRECTORY FuzzName" for each target of every module.
fuzz_targets() {
  git grep -oE '^func Fuzz[A-Za-z0-9_]+' -- '*_test.go' | sed -E 's|^|./|; s|/[^/]+:func | |' | sort
}

# in_lab LENGTH TIMEOUT runs the scenarios in network namespaces.
in_lab() { FOCI_LAB=$1 go test -parallel 4 -timeout "$2" ./test/lab; }

# on_mounts LENGTH TIMEOUT [FLAG…] runs programs and faults on mounted file systems, which needs root.
on_mounts() { FOCI_FS=$1 unskipped go test -v -timeout "$2" "${@:3}" ./test/fs; }

# soaked LENGTH TIMEOUT [FLAG…] fails disks and nodes of a cluster that must heal by itself. LENGTH is "ci" or a duration.
soaked() { FOCI_SOAK=$1 unskipped go test -v -timeout "$2" "${@:3}" ./test/soak; }

# power_cut CUTS TIMEOUT [FLAG…] simulates power cuts on disks with ext4 or XFS. CUTS is the number of cuts for each scenario and file system.
# The same package tests that idle disks stay idle for the time FOCI_SLEEP.
power_cut() { FOCI_SLEEP=${FOCI_SLEEP:-20s} FOCI_POWER_CUTS=$1 unskipped go test -v -timeout "$2" "${@:3}" ./test/powercut; }

# on_volumes tests the CSI driver. On a machine that can mount, it also fails if a test is skipped.
on_volumes() {
  local test=(in_module csi go test -timeout 20m ./...)
  if [ "$EUID" = 0 ] && [ -w /dev/fuse ]; then unskipped "${test[@]}" -v; else "${test[@]}"; fi
}

# in_container builds and runs the image. It only unpacks the Debian packages of its programs and of
# their missing libraries, because installing Buildah can upgrade system packages such as passwd.
in_container() {
  local at packages=(buildah runc busybox-static) libraries status=0
  apt-get -qq update || return 1
  mapfile -t libraries < <(missing_libraries "${packages[@]}")
  at=$(mktemp -d)
  (cd "$at" && apt-get -qq -o APT::Sandbox::User=root download "${packages[@]}" "${libraries[@]}" &&
    printf '%s\n' ./*.deb | xargs -I {} dpkg-deb -x {} .) &&
    PATH=$at/usr/bin:$at/usr/sbin:$at/bin:$PATH LD_LIBRARY_PATH=$at/usr/lib/$(uname -m)-linux-gnu \
      unskipped go test -v -timeout 30m -run TestImage ./test/deploy || status=1
  rm -rf "$at"
  return $status
}

# under_kubelets PATTERN TIMEOUT runs tests on a real Kubernetes cluster with three kubelets, which needs root and cgroup v1.
under_kubelets() {
  [ ! -e "$runtime_cache/complete" ] || export FOCI_RUNTIME=${FOCI_RUNTIME:-$runtime_cache}
  FOCI_KUBELETS=1 unskipped go test -v -timeout "$2" -run "$1" ./test/deploy
}

# s3_clients [TIMEOUT] tests S3 SDKs and tools against a cluster. It also runs the versitygw suite, in which
# the tests listed in test/s3clients/testdata/passing.txt must pass.
s3_clients() { in_module test/s3clients go test -timeout "${1:-30m}" ./...; }

# in_browser checks the types, lint rules and format of the console's scripts, and then tests the
# console in headless Chromium. It also fails if a test is skipped.
in_browser() {
  [ ! -e "$glewlwyd_cache/complete" ] || export GLEWLWYD_ROOT=${GLEWLWYD_ROOT:-$glewlwyd_cache}
  npm --prefix test/console run check || return 1
  local out status=0
  out=$(mktemp)
  npm --prefix test/console test | tee "$out" || status=1
  grep -q ' skipped 0$' "$out" || { echo "a browser test was skipped" >&2; status=1; }
  rm -f "$out"
  return $status
}

# crashed runs the store's sweeps over crashes and full disks at their full size.
crashed() {
  FOCI_FULL=1 FOCI_CRASH_POINTS=1000 go test -timeout 20m -run 'Crash|StartOnAFullDisk|NothingGoesOnAfterClose' ./internal/storage/store
}

# mutated runs the mutation tests. The test of each rule must pass with the rule enabled and fail
# with the rule disabled.
mutated() { FOCI_MUTANTS=run go test -parallel 4 -timeout 15m ./test/mutants; }

# reproducible builds the binary from two copies of the tracked files in different directories, and
# fails if the binaries differ. With the argument "cold", the second build uses an empty cache.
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
  rm -rf "$at"
  return $same
}

# outdated lists the direct dependencies that have newer versions.
outdated() {
  go list -m -u -f '{{if not .Indirect}}{{if .Update}}{{.Path}} {{.Version}}: {{.Update.Version}} is there{{end}}{{end}}' all
}
