#!/bin/sh
# build.sh OUT.deb
# build.sh VERSION OUT.deb [BINARY]
#
# build.sh builds the Debian package from this tree, or from a binary that was built from this tree.
# GoReleaser also calls this script. GOARCH selects the architecture. VERSION sets the version of the
# package, but not the version that foci reports. The package never removes the data in /var/lib/foci.
set -eu
umask 022
deploy=$(cd "$(dirname "$0")/.." && pwd)
case $#:${1:-} in
1:[!-]*) version=$("$deploy/release.sh" --version) out=$1 binary= ;;
[23]:[0-9]*) version=$1 out=$2 binary=${3:-} ;;
*) echo "usage: deploy/deb/build.sh OUT.deb | VERSION OUT.deb [BINARY]" >&2; exit 2 ;;
esac
root=$(mktemp -d)
trap 'rm -rf "$root"' EXIT
chmod 755 "$root"

# build OS ARCH OUT compiles foci.
build() { CGO_ENABLED=0 GOOS=$1 GOARCH=$2 go -C "$deploy/.." build -trimpath -o "$3" ./cmd/foci; }

arch=$(go env GOARCH) host_os=$(go env GOHOSTOS) host_arch=$(go env GOHOSTARCH)
foci=$root/usr/bin/foci
mkdir -p "$root/usr/bin" "$root/DEBIAN"
if [ -z "$binary" ]; then
  build linux "$arch" "$foci"
else
  install -m 755 "$binary" "$foci"
fi
# The man pages and completions come from a binary that runs on this machine.
if [ "$host_os/$host_arch" != "linux/$arch" ]; then
  foci=$root/native
  build "$host_os" "$host_arch" "$foci"
fi
reported=$("$foci" version | awk 'NR == 1 { print $2 }')
[ "$version" = "$reported" ] || echo "build.sh: warning: the package gets version $version, but foci reports $reported" >&2

share=$root/usr/share
mkdir -p "$share/man/man1" "$share/bash-completion/completions" "$share/zsh/vendor-completions" "$share/fish/vendor_completions.d" "$share/doc/foci"
"$foci" man "$share/man/man1"
gzip -9n "$share"/man/man1/*.1
"$foci" completion bash > "$share/bash-completion/completions/foci"
"$foci" completion zsh > "$share/zsh/vendor-completions/_foci"
"$foci" completion fish > "$share/fish/vendor_completions.d/foci.fish"
rm -f "$root/native"
install -m 644 "$deploy/../LICENSE" "$share/doc/foci/copyright"
install -m 644 "$deploy/prometheus/foci.rules.yml" "$deploy/grafana/foci.json" "$share/doc/foci/"
install -D -m 644 "$deploy/systemd/foci.service" "$root/lib/systemd/system/foci.service"
install -D -m 644 "$deploy/systemd/foci.sysusers.conf" "$root/usr/lib/sysusers.d/foci.conf"
install -D -m 755 "$deploy/deb/foci-setup.sh" "$root/usr/sbin/foci-setup"
install -D -m 644 "$deploy/deb/foci.toml" "$root/etc/foci/foci.toml"
# mount and umount find their helpers by the type: foci in /etc/fstab, and fuse.foci in the mount table.
mkdir "$root/sbin"
for helper in mount.foci mount.fuse.foci umount.foci umount.fuse.foci; do
  ln -s /usr/bin/foci "$root/sbin/$helper"
done

cat > "$root/DEBIAN/control" <<END
Package: foci
Version: $version
Architecture: $(echo "$arch" | sed 's/^arm$/armhf/; s/^386$/i386/')
Maintainer: Foci <https://github.com/foci-store/foci>
Section: admin
Priority: optional
Depends: systemd
Recommends: fuse3
Installed-Size: $(du -sk "$root" | cut -f1)
Description: masterless, append-only object store
 Foci gives several machines with disks one key space, in which every write is
 stored by a majority of its replicas, or fails with an error that says so.
END
echo /etc/foci/foci.toml > "$root/DEBIAN/conffiles"
install -m 755 "$deploy/deb/postinst.sh" "$root/DEBIAN/postinst"
install -m 755 "$deploy/deb/prerm.sh" "$root/DEBIAN/prerm"
dpkg-deb --root-owner-group -Zgzip --build "$root" "$out"
