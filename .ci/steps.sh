# shellcheck shell=bash
# Functions shared by .ci/run and .ci/nightly.

set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
export CGO_ENABLED=${CGO_ENABLED:-0}
# Compiling takes much of a run. -trimpath lets other commits and directories share the build cache.
# No step needs debug information, so DWARF is off. -count=1 disables cached test results.
export GOFLAGS="${GOFLAGS:-} -trimpath -gcflags=all=-dwarf=false -ldflags=-w -count=1"
# The long system suites are skipped without this.
export FOCI_SYSTEM=1

started=$SECONDS

# step NAME COMMAND… runs the command and prints how long it took. If COMMAND is a function, it must
# return its failures explicitly, because "set -e" does not apply inside it.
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

# aside FUNCTION runs steps in the background at the lowest priority, so that they use the processor
# while other tests wait. Such steps must not depend on timing or change tracked files. Only one function
# can run at a time.
aside() {
  aside_log=$(mktemp)
  set -m # The job gets its own process group, so that the trap can end all of its processes.
  (renice -n 19 -p "$BASHPID" >/dev/null && "$1") >"$aside_log" 2>&1 </dev/null &
  aside_job=$!
  set +m
  trap 'kill -- "-$aside_job" 2>/dev/null; rm -f "$aside_log"' EXIT
}

# joined waits for the steps that aside started, prints their output and returns their status.
joined() {
  local status=0
  wait "$aside_job" || status=$?
  trap - EXIT
  cat "$aside_log"
  rm -f "$aside_log"
  return $status
}

# together FIRST SECOND runs two functions at the same time, and fails if either fails. The output of SECOND
# follows that of FIRST.
together() {
  local log job status=0
  log=$(mktemp)
  "$2" >"$log" 2>&1 </dev/null &
  job=$!
  "$1" || status=$?
  wait "$job" || status=$?
  cat "$log"
  rm -f "$log"
  return $status
}

# unskipped COMMAND… runs a verbose go test, and also fails if a test is skipped.
unskipped() {
  local out status=0
  out=$(mktemp)
  "$@" | tee "$out" || status=1
  ! grep -e '--- SKIP' "$out" || status=1
  rm -f "$out"
  return $status
}

# precompiled fills the build cache for the steps race, mutants and csi.
precompiled() {
  if command -v "${CC:-gcc}" >/dev/null; then
    CGO_ENABLED=1 go list -export -test -race -tags invariants,poison ./client "${concurrent[@]}" >/dev/null || return 1
  fi
  go list -export -test -tags mutants ./internal/{core/...,cluster/peer,node,storage/store,transport/mesh} >/dev/null &&
    go -C csi list -export -test ./... >/dev/null
}

# releases_precompiled fills the build cache for the step releases. The pattern selects no subtest, so
# the test only builds the releases.
releases_precompiled() { FOCI_RELEASES=1 go test -timeout 40m -run 'TestReleases/^$' ./test/lab/upgrade; }

# formatted prints files that gofumpt would change, and fails if there are any.
formatted() {
  local out
  out=$(git ls-files -z '*.go' | xargs -0 go tool gofumpt -l)
  [ -z "$out" ] || { echo "gofumpt -w these:"; echo "$out"; return 1; } >&2
}

# module_checked DIR runs go vet and staticcheck on a separate module. It uses the version of
# staticcheck that the main module pins.
module_checked() {
  local staticcheck
  staticcheck=$(go tool -n staticcheck) && (cd "$1" && go vet ./... && "$staticcheck" ./...)
}

# generated fails when go generate changes a tracked file.
generated() {
  go generate ./... && git diff --exit-code
}

# compatible fails if the tree lacks a Go name, command, flag, exit code, JSON field, setting,
# environment variable or metric of a release in internal/base/release. It needs the git history.
compatible() { FOCI_APIDIFF=1 go test -timeout 40m ./test/compat; }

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

# packaged builds the files of a release in dist/ and checks them. After cross_compiled, the build cache
# has every package, so the binaries only have to be linked.
packaged() { deploy/release.sh --no-image && FOCI_DIST=$PWD/dist go test -run TestReleaseFiles ./test/deploy; }

# scripts_checked lints the shell scripts, the GitHub workflows and the configuration of GoReleaser.
scripts_checked() {
  git ls-files -z '*.sh' .ci/run .ci/nightly | xargs -0 shellcheck --external-sources --source-path=SCRIPTDIR &&
    actionlint && goreleaser check
}

# These packages and ./client run under the race detector. The slowest are first, so that the others run in parallel with them.
concurrent=(./internal/storage/... ./internal/node/... ./internal/filesys/... ./client/{focifs,lock,otlp}/... ./internal/transport/...
  ./internal/base/... ./internal/cluster/{peer,membership,oprunner,pathfinder,renewal} ./internal/core/txn/...)

raced_client() { raced ci ./client; }
raced_others() { raced ci "${concurrent[@]}"; }

# raced ci|all PACKAGE… runs tests under the race detector. The detector needs cgo, so
# raced prints a notice and succeeds if there is no C compiler. The build tags also enable the
# invariant checks of the state machines and overwrite freed buffers.
raced() {
  if ! command -v "${CC:-gcc}" >/dev/null; then
    echo "no C compiler: the race detector is skipped" >&2
    return 0
  fi
  # Skip tests that iterate over crash points, wait for seconds or measure memory. They also run without the
  # detector.
  local skip='Crash|EveryOperation|FullDisk|DiskErrorAtStart|ConformanceCompacting|LeftBehind|AskedComparison|ManyVersionsOfOneKey'
  # The detector makes tests with a lot of data ten times slower, so only the nightly run includes
  # them.
  [ "$1" = all ] || skip+='|Redescribe|LargeObject|ManyPages|OpenPins|OpenLongLog|OpenNeverMixes|InParts|PartSizes|MoveWithoutOneNode|AreCompared|TestOpen$|KeepTheirBytes|TestUpload|TestBucket|FaultsOfFiles|ScrubFindsBadRecords|LivingIsCounted|ForgetInLogOrder'
  # The same applies to these tests, which take 10 to 30 s each under the detector.
  [ "$1" = all ] || skip+='|BackendIsAdded|NodeLostInTransfer|ListedMetadata|RandomFrames|FuzzAsking'
  CGO_ENABLED=1 go test -race -short -timeout 40m -tags invariants,poison -skip "$skip" "${@:2}"
}

# fuzzed SECONDS [N] runs the fuzz targets in sequence and divides SECONDS among them, so that adding
# a target does not lengthen the run. With N, it runs only every N-th target and rotates the
# selection with each commit, because building a target takes longer than fuzzing it. Input
# minimization is limited, because it would otherwise use most of the time.
fuzzed() {
  local list pkg target share out failed=0 n=${2:-1}
  list=$(fuzz_targets | awk -v n="$n" -v at="$(($(git rev-list --count HEAD) % n))" 'NR % n == at')
  share=$(($1 * 1000 / $(wc -l <<<"$list")))ms
  out=$(mktemp)
  while read -r pkg target; do
    echo "fuzz $pkg $target for $share"
    # The package may belong to another module, so the test runs in the package's directory.
    go -C "$pkg" test -run '^$' -fuzz "^$target\$" -fuzztime "$share" -fuzzminimizetime 10x | tee "$out" || fuzz_timeout "$out" || failed=1
  done <<<"$list"
  rm -f "$out"
  return $failed
}

# fuzz_timeout reports whether a target failed only because its fuzz time expired, with no failing
# input. This happens occasionally before Go 1.27 (golang/go#75804).
fuzz_timeout() { grep -qx ' *context deadline exceeded' "$1" && ! grep -q 'Failing input' "$1"; }

# fuzz_targets prints "DIRECTORY FuzzName" for each target of every module.
fuzz_targets() {
  git grep -oE '^func Fuzz[A-Za-z0-9_]+' -- '*_test.go' | sed -E 's|^|./|; s|/[^/]+:func | |' | sort
}

# need PROGRAM=PACKAGE… installs the package of each missing program, if apt-get is available.
need() {
  local pair missing=()
  for pair; do
    command -v "${pair%=*}" >/dev/null || missing+=("${pair#*=}")
  done
  [ ${#missing[@]} -eq 0 ] || apt_install "${missing[@]}"
}

# apt_install PACKAGE… installs packages, if apt-get is available.
apt_install() {
  command -v apt-get >/dev/null || return 0
  (apt-get -qq update && DEBIAN_FRONTEND=noninteractive apt-get -qq install -y --no-install-recommends "$@") >/dev/null
}

# need_server NAME copies the binary NAME out of the Debian package of that name. Installing the package would also enable
# and start a system service.
need_server() {
  ! command -v "$1" >/dev/null && command -v apt-get >/dev/null || return 0
  local at status=0
  at=$(mktemp -d)
  (cd "$at" && apt-get -qq update && apt-get -qq -o APT::Sandbox::User=root download "$1" && dpkg-deb -x "$1"_*.deb . &&
    install "usr/sbin/$1" /usr/local/bin/) >/dev/null || status=1
  rm -rf "$at"
  return $status
}

# need_postgres installs PostgreSQL without the default database cluster, so that no server starts.
need_postgres() {
  ! compgen -G '/usr/lib/postgresql/*/bin/initdb' >/dev/null && command -v apt-get >/dev/null || return 0
  local settings=/etc/postgresql-common/createcluster.d/foci-ci.conf status=0
  mkdir -p "${settings%/*}" && echo 'create_main_cluster = false' >"$settings" && apt_install postgresql || status=1
  rm -f "$settings"
  # Without a cluster, the unit runs no process. The machine may have no systemd.
  systemctl disable --now postgresql.service >/dev/null 2>&1 || true
  return $status
}

# need_conda PROGRAM=PACKAGE… copies each missing program out of its conda-forge package, if micromamba
# is available. The programs must not depend on other files of their packages.
need_conda() {
  local pair at programs=() packages=() status=0
  for pair; do
    command -v "${pair%%=*}" >/dev/null || { programs+=("${pair%%=*}"); packages+=("${pair#*=}"); }
  done
  [ ${#programs[@]} -gt 0 ] || return 0
  command -v micromamba >/dev/null || { echo "micromamba is missing, so install these yourself: ${programs[*]}" >&2; return 0; }
  at=$(mktemp -d)
  (micromamba create -q -y -p "$at/env" -c conda-forge "${packages[@]}" &&
    cd "$at/env/bin" && install "${programs[@]}" /usr/local/bin/) >/dev/null || status=1
  rm -rf "$at"
  return $status
}

# need_glewlwyd unpacks the OpenID provider of the browser tests into the user's cache, if apt-get is available.
need_glewlwyd() {
  [ -z "${GLEWLWYD_ROOT:-}" ] && [ ! -x /usr/bin/glewlwyd ] && command -v apt-get >/dev/null || return 0
  export GLEWLWYD_ROOT=${XDG_CACHE_HOME:-~/.cache}/foci-glewlwyd
  [ -e "$GLEWLWYD_ROOT/complete" ] || { apt-get -qq update && test/console/fetch-glewlwyd.sh "$GLEWLWYD_ROOT"; }
}

# release_tools installs the programs that deploy/release.sh needs.
release_tools() { need_conda goreleaser=goreleaser=2.11.2 syft=syft=1.44.0 helm=kubernetes-helm=4.2.0; }

# tools installs the programs that the steps need, and those without which some tests are skipped.
tools() {
  need promtool=prometheus man=man-db ip=iproute2 nft=nftables aws=awscli rclone=rclone restic=restic s3cmd=s3cmd \
    mkfs.ext4=e2fsprogs mount=mount fsfreeze=util-linux fusermount3=fuse3 getfattr=attr fio=fio dbench=dbench \
    stress-ng=stress-ng rsync=rsync setfacl=acl sqlite3=sqlite3 npm=npm || return 1
  /usr/bin/python3 -c 'import boto3' 2>/dev/null || apt_install python3-boto3 || return 1
  need_server nginx && need_server nats-server && need_postgres && release_tools || return 1
  # TestDifferential needs exactly this release of MinIO.
  need_conda minio=minio-server=2025.01.20.14.49.07 mc=minio-client=2025.08.13.08.35.41 \
    actionlint=actionlint=1.7.12 shellcheck=shellcheck=0.11.0 \
    kube-apiserver=kubernetes-server=1.34.3 kube-controller-manager=kubernetes-server=1.34.3 \
    etcd=etcd=3.4.16 docker-compose=docker-compose=5.5.1
}

# in_lab LENGTH TIMEOUT runs the scenarios in network namespaces.
in_lab() {
  tools || return 1
  FOCI_LAB=$1 go test -count=1 -parallel 4 -timeout "$2" ./test/lab
}

# on_mounts LENGTH TIMEOUT runs programs and faults on mounted file systems. On a machine that can
# mount, it also fails if a test is skipped.
on_mounts() {
  tools || return 1
  FOCI_FS=$1 unskipped go test -count=1 -v -timeout "$2" ./test/fs
}

# on_volumes tests the CSI driver. On a machine that can mount, it also fails if a test is skipped.
on_volumes() {
  local test=(go -C csi test -timeout 20m ./...)
  if [ "$EUID" = 0 ] && [ -w /dev/fuse ]; then unskipped "${test[@]}" -v; else "${test[@]}"; fi
}

# in_container builds and runs the image. It only unpacks the Debian packages of its programs and of
# their missing libraries, because installing Buildah can upgrade system packages such as passwd.
in_container() {
  local at packages=(buildah runc busybox-static) libraries status=0
  apt-get -qq update || return 1
  mapfile -t libraries < <(apt-get -s install --no-install-recommends "${packages[@]}" | awk '$1 == "Inst" && $2 ~ /^lib/ { print $2 }')
  at=$(mktemp -d)
  (cd "$at" && apt-get -qq -o APT::Sandbox::User=root download "${packages[@]}" "${libraries[@]}" &&
    printf '%s\n' ./*.deb | xargs -I {} dpkg-deb -x {} .) &&
    PATH=$at/usr/bin:$at/usr/sbin:$at/bin:$PATH LD_LIBRARY_PATH=$at/usr/lib/$(uname -m)-linux-gnu \
      unskipped go test -v -timeout 30m -run TestImage ./test/deploy || status=1
  rm -rf "$at"
  return $status
}

# s3_clients [TIMEOUT] tests S3 SDKs and tools against a cluster. It also runs the versitygw suite, in which
# the tests listed in test/s3clients/testdata/passing.txt must pass.
s3_clients() { go -C test/s3clients test -count=1 -timeout "${1:-30m}" ./...; }

# on_coded_buckets repeats a few tests of S3 clients and of mounts on buckets with the code 4+2. The nightly
# part "coded" repeats all of them.
on_coded_buckets() {
  FOCI_CODED=1 go -C test/s3clients test -timeout 10m -run '^Test(AWS|AWSManager|AWSEncryption|Rclone|LockedVersionSurvives)$' . &&
    FOCI_CODED=1 FOCI_FS=ci go test -timeout 10m -run '^Test(KillNode|SpaceReturns|EveryWayToStopStoresTheChanges)$' ./test/fs ./test/mount
}

# in_browser checks the types, lint rules and format of the console's scripts, and then tests the
# console in headless Chromium. It also fails if a test is skipped.
in_browser() {
  need npm=npm sqlite3=sqlite3 && need_glewlwyd || return 1
  [ -n "${CHROMIUM:-}" ] || command -v google-chrome >/dev/null || need chromium-headless-shell=chromium-headless-shell || return 1
  npm --prefix test/console ci --prefer-offline && npm --prefix test/console run check || return 1
  local out status=0
  out=$(mktemp)
  npm --prefix test/console test | tee "$out" || status=1
  grep -q ' skipped 0$' "$out" || { echo "a browser test was skipped" >&2; status=1; }
  rm -f "$out"
  return $status
}

# mutated runs the mutation tests. The test of each rule must pass with the rule enabled and fail
# with the rule disabled.
mutated() { FOCI_MUTANTS=run go test -count=1 -parallel 4 -timeout 15m ./test/mutants; }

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
