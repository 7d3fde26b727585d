#!/bin/sh
# build.sh [VERSION] OUT.deb builds only the Debian package of a release. GOARCH selects the
# architecture. VERSION overrides the version of the package, but not the version that foci reports.
set -eu
umask 022
top=$(cd "$(dirname "$0")/../.." && pwd)
source_version=$("$top/deploy/release.sh" --version)
case $#:${1:-} in
1:[!-]*) version=$source_version out=$1 ;;
2:[0-9]*) version=$1 out=$2 ;;
*) echo "usage: deploy/deb/build.sh [VERSION] OUT.deb" >&2; exit 2 ;;
esac
command -v goreleaser >/dev/null || { echo 'build.sh: goreleaser is not in PATH; see "Making a release" in CONTRIBUTING.md' >&2; exit 1; }
[ "$version" = "$source_version" ] || echo "build.sh: warning: the package gets version $version, but foci reports $source_version" >&2

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
# "goreleaser release" has no flags for the platform and the output folder.
sed -e "s|^dist: .*|dist: $work/dist|" -e "s|targets: .*|targets: [linux_$(go env GOARCH)]|" -e '/^checksum:/,$d' \
  "$top/.goreleaser.yaml" >"$work/config.yaml"
(cd "$top" && FOCI_VERSION=$version FOCI_MANUALS=$work/share goreleaser release --snapshot --skip archive,sbom --config "$work/config.yaml")
mv "$work"/dist/*.deb "$out"
