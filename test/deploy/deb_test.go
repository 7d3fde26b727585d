package deploy

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/foci-store/foci/internal/base/release"
	"github.com/foci-store/foci/internal/testing/testports"
)

// TestDebPackage builds and unpacks the Debian package. It starts a node with the packaged binary and
// configuration, and verifies the systemd unit.
func TestDebPackage(t *testing.T) {
	needSystem(t)
	dpkg := need(t, "dpkg-deb")
	t.Setenv("DPKG_DEB_COMPRESSOR_LEVEL", "0") // Compression would take most of the test's time.
	deb, root := filepath.Join(t.TempDir(), "foci.deb"), t.TempDir()
	run(t, "../../deploy/deb/build.sh", deb)
	if got := run(t, dpkg, "-f", deb, "Version"); got != release.Version+"\n" {
		t.Errorf("version %q", got)
	}
	if got := run(t, dpkg, "-I", deb, "conffiles"); strings.TrimSpace(got) != "/etc/foci/foci.toml" {
		t.Errorf("an upgrade keeps the edits of %q, want foci.toml", got)
	}
	run(t, dpkg, "-x", deb, root)
	for _, want := range []string{"usr/share/man/man1/foci-put.1.gz", "usr/share/bash-completion/completions/foci", "usr/lib/sysusers.d/foci.conf", "usr/sbin/foci-setup"} {
		if _, err := os.Stat(filepath.Join(root, want)); err != nil {
			t.Error(err)
		}
	}
	for _, helper := range []string{"sbin/mount.foci", "sbin/umount.fuse.foci"} {
		if target, err := os.Readlink(filepath.Join(root, helper)); target != "/usr/bin/foci" {
			t.Errorf("%s links to %q: %v", helper, target, err)
		}
	}
	if got := run(t, dpkg, "-f", deb, "Recommends"); got != "fuse3\n" {
		t.Errorf("the package recommends %q", got)
	}
	foci, dir := filepath.Join(root, "usr/bin/foci"), filepath.Join(t.TempDir(), "foci")
	if got := run(t, foci, "version"); !strings.HasPrefix(got, "foci "+release.Version+" ") {
		t.Errorf("foci version prints %q", got)
	}
	layout(t, dir, "a", testports.Addr(t)+":2-0")
	config := strings.NewReplacer("/var/lib/foci", dir, "#name", "name", `#cluster = "home"`, "", ":9100", ":0").Replace(read(t, filepath.Join(root, "etc/foci/foci.toml")))
	write(t, filepath.Join(dir, "foci.toml"), config)
	serves(t, foci, filepath.Join(dir, "foci.toml"))

	t.Run("version and binary arguments", packagesGivenBinary)
	t.Run("unit", func(t *testing.T) {
		analyze := need(t, "systemd-analyze")
		unit := filepath.Join(t.TempDir(), "foci.service")
		write(t, unit, strings.ReplaceAll(read(t, filepath.Join(root, "lib/systemd/system/foci.service")), "/usr/bin/foci", foci))
		if out := run(t, analyze, "verify", "--man=no", unit); strings.Contains(out, "foci.service") {
			t.Error(out)
		}
	})
	t.Run("user", func(t *testing.T) {
		run(t, need(t, "systemd-sysusers"), "--root="+root)
		if got := read(t, filepath.Join(root, "etc/passwd")); !strings.Contains(got, "foci:") {
			t.Errorf("no user foci: %s", got)
		}
	})
}

func packagesGivenBinary(t *testing.T) {
	dpkg, deb := need(t, "dpkg-deb"), filepath.Join(t.TempDir(), "foci.deb")
	out := run(t, "../../deploy/deb/build.sh", "1.2.3", deb, binary)
	unpacked := t.TempDir()
	run(t, dpkg, "-x", deb, unpacked)
	if read(t, filepath.Join(unpacked, "usr/bin/foci")) != read(t, binary) {
		t.Error("the package does not contain the given binary")
	}
	if got := run(t, dpkg, "-f", deb, "Version"); got != "1.2.3\n" || !strings.Contains(out, "but foci reports "+release.Version) {
		t.Errorf("the package has version %q, want 1.2.3 and a warning:\n%s", got, out)
	}
}
