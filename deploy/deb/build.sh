#!/bin/sh
# build.sh VERSION OUT.deb [BINARY] builds a Debian package from this tree, or from a binary that was
# built from it. Build that binary with the linker flag below, so that it reports VERSION. GOARCH
# selects the architecture. The package never removes the data in /var/lib/foci.
set -eu
version=$1 out=$2 binary=${3:-}
stamp="-X github.com/foci-store/foci/internal/cluster/status.packageVersion=$version"
deploy=$(cd "$(dirname "$0")/.." && pwd)
root=$(mktemp -d)
trap 'rm -rf "$root"' EXIT
chmod 755 "$root"

mkdir -p "$root/usr/bin" "$root/DEBIAN"
if [ -z "$binary" ]; then
  (cd "$deploy/.." && CGO_ENABLED=0 go build -trimpath -ldflags "$stamp" -o "$root/usr/bin/foci" ./cmd/foci)
else
  install -m 755 "$binary" "$root/usr/bin/foci"
fi
foci=$root/usr/bin/foci
[ "$(go env GOARCH)" = "$(go env GOHOSTARCH)" ] || { foci=$root/native; (cd "$deploy/.." && GOARCH=$(go env GOHOSTARCH) go build -ldflags "$stamp" -o "$foci" ./cmd/foci); }
case $("$foci" version) in
"foci $version "*) ;;
*) echo "build.sh: warning: $binary does not report version $version: build it with -ldflags '$stamp'" >&2 ;;
esac

share=$root/usr/share
mkdir -p "$share/man/man1" "$share/bash-completion/completions" "$share/zsh/vendor-completions" "$share/fish/vendor_completions.d" "$share/doc/foci"
"$foci" man "$share/man/man1"
gzip -9n "$share"/man/man1/*.1
"$foci" completion bash > "$share/bash-completion/completions/foci"
"$foci" completion zsh > "$share/zsh/vendor-completions/_foci"
"$foci" completion fish > "$share/fish/vendor_completions.d/foci.fish"
rm -f "$root/native"
cp "$deploy/../LICENSE" "$share/doc/foci/copyright"
cp "$deploy/prometheus/foci.rules.yml" "$deploy/grafana/foci.json" "$share/doc/foci/"
install -D -m 644 "$deploy/systemd/foci.service" "$root/lib/systemd/system/foci.service"
install -D -m 644 "$deploy/systemd/foci.sysusers.conf" "$root/usr/lib/sysusers.d/foci.conf"
install -D -m 644 "$deploy/deb/foci.toml" "$root/etc/foci/foci.toml"
# mount and umount find their helpers by the type: foci in /etc/fstab, and fuse.foci in the mount table.
mkdir "$root/sbin"
for helper in mount.foci mount.fuse.foci umount.foci umount.fuse.foci; do
  ln -s /usr/bin/foci "$root/sbin/$helper"
done

cat > "$root/DEBIAN/control" <<END
Package: foci
Version: $version
Architecture: $(go env GOARCH | sed 's/^arm$/armhf/; s/^386$/i386/')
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
