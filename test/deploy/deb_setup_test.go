package deploy

import "testing"

// TestPackageSetup takes the service of one machine through the steps of the home server page.
func TestPackageSetup(t *testing.T) {
	needSystem(t)
	t.Parallel()
	w := startWorkstation(t, 1, packageThisTree(t))
	if w == nil {
		return
	}
	// step runs a script on the machine, and checks that the output has each wanted text.
	step := func(script string, wants ...string) {
		t.Helper()
		const functions = `blank() { for d; do mkdir -p "$d" && mount -t tmpfs -o mode=755,size=1g blank "$d"; done; }
as_foci() { runuser -u foci -- foci "$@"; }
refused() { if "$@"; then exit 1; fi; }
`
		out := w.mustShell("ssh root@10.0.0.17 'bash -eu' <<'END'\n" + functions + script + "\nEND")
		for _, want := range wants {
			check(t, contains(out, want))
		}
	}
	w.mustShell(`scp foci.deb root@10.0.0.17: && ssh root@10.0.0.17 'apt-get install -y ./foci.deb'`)

	// A mount point without a disk, and a disk with other files, keep their owner. No service is enabled.
	step(`mkdir /unmounted && blank /used && touch /used/photo
refused foci-setup /disk1 /unmounted /used
refused systemctl is-enabled foci
stat -c '%n %U' /unmounted /used /used/photo`, "may be unmounted", "1 other file", "/unmounted root\n/used root\n/used/photo root\n")

	// The path needs quotes in the unit.
	step(`blank '/disk2/50% $of "it"'
foci-setup /disk1 '/disk2/50% $of "it"' --redundancy=2
echo hello | as_foci put docs/hello --ack all
cp /var/lib/foci/cluster.key saved.key
systemctl is-enabled foci`, "two copies stop serving", "SAVE", "enabled")

	// A failed change leaves the service running as it was.
	step(`refused foci-setup /disk1 --cert saved.key --cert-key saved.key
test ! -e /etc/foci/s3.pem
as_foci get docs/hello`, "keeps its former settings", "hello\n")

	// The service starts without a disk, and foci survive continues on a replacement.
	step(`systemctl stop foci && umount -R /disk2 && systemctl start foci && systemctl stop foci
blank /disk3 && chown foci: /disk3
as_foci survive /disk1 /disk3 --config /etc/foci/foci.toml --yes
foci-setup /disk1 /disk3
as_foci layout placement --wait
as_foci get docs/hello`, "hello\n")

	// The disks come from a machine with another user ID, beside a disk of another cluster.
	step(`systemctl stop foci
find /var/lib/foci -mindepth 1 -maxdepth 1 ! -name 'disk?' -exec rm -r {} +
blank /other && sed -E 's/[0-9a-f]{8}-/00000000-/' /disk1/backend.json >/other/backend.json
chown -R 4711:4711 /disk1 /disk3 /other
refused foci-setup /disk3 /disk1
foci-setup /disk3 /disk1 /other --key saved.key
as_foci get docs/hello
stat -c '%n %u' /other /other/backend.json`, "cluster.key is missing", "hello\n", "/other 4711\n/other/backend.json 4711\n")
}
