#!/bin/sh
# release.sh builds a release of this tree in dist/: an archive and a bill of materials for each
# platform, the Debian packages, the Helm charts and their checksums. It also builds the images
# foci:VERSION and foci-csi:VERSION. It needs neither a git tag nor a remote.
#
#   --no-image  skips the image.
#   --publish   uploads the files to a GitHub release, and skips the image. The release workflow uses
#               this option, and pushes the image itself. HEAD must have the tag vVERSION.
#   --version   prints the version and builds nothing.
#
# The archives and packages are optimized with the CPU profile deploy/foci.pgo. Set FOCI_PGO=off to build without the profile.
# Set FOCI_TARGET to a platform such as linux_amd64 to build only that platform's files.
set -eu
umask 022
cd "$(dirname "$0")/.."

fail() {
  echo "release.sh: $*" >&2
  exit 1
}

# build_files FLAG… runs GoReleaser with the given flags.
build_files() {
  for program in go goreleaser helm syft dpkg-deb; do
    command -v $program >/dev/null || fail "$program is not in PATH; see \"Making a release\" in CONTRIBUTING.md"
  done
  # GoReleaser requires an empty dist/, so the charts and the Debian packages wait in another folder.
  rm -rf .release
  trap 'rm -rf .release' EXIT
  for chart in deploy/helm/*; do
    helm package "$chart" --destination .release >/dev/null
    [ -f ".release/${chart##*/}-$version.tgz" ] || fail "the chart's version is not $version; update $chart/Chart.yaml"
  done
  # GoReleaser does not expand variables in its list of targets.
  sed "${FOCI_TARGET:+s/^    targets: .*/    targets: [$FOCI_TARGET]/}" .goreleaser.yaml >.release/goreleaser.yaml
  FOCI_VERSION=$version FOCI_PGO=${FOCI_PGO:-deploy/foci.pgo} goreleaser release --config .release/goreleaser.yaml --clean --timeout 1h "$@"
  find .release \( -name '*.tgz' -o -name '*.deb' \) -exec sh -c 'mv "$@" dist/' sh {} +
  echo "release.sh: the files of Foci $version are in dist/"
}

# build_image uses the first engine that works. GoReleaser's own image step cannot use Podman.
build_image() {
  for engine in podman docker; do
    if $engine info >/dev/null 2>&1; then
      $engine build -f deploy/Containerfile --label "org.opencontainers.image.version=$version" -t "foci:$version" -t foci:latest .
      $engine build -f deploy/csi/Containerfile --label "org.opencontainers.image.version=$version" -t "foci-csi:$version" -t foci-csi:latest .
      return
    fi
  done
  echo "release.sh: skipped the image, because neither podman nor docker works here" >&2
}

version=$(sed -n 's/^const Version = "\(.*\)".*/\1/p' internal/base/release/release.go)
[ -n "$version" ] || fail "internal/base/release/release.go does not declare the constant Version"

case $* in
"")
  build_files --snapshot
  build_image
  ;;
--no-image) build_files --snapshot ;;
--publish)
  [ -z "${FOCI_TARGET:-}" ] || fail "a published release needs every platform; unset FOCI_TARGET"
  git tag --points-at HEAD | grep -qxF "v$version" || fail "the source has version $version, but HEAD lacks the tag v$version; correct the tag or the version"
  export GORELEASER_CURRENT_TAG="v$version"
  build_files
  ;;
--version) echo "$version" ;;
*) fail "usage: deploy/release.sh [--no-image | --publish | --version]" ;;
esac
