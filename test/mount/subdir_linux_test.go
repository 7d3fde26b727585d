package mount

import (
	"os"
	"strings"
	"testing"
)

func TestMountSubdirectoryAndSnapshot(t *testing.T) {
	m := start(t)
	m.foci("mount", "--background", "home", "mnt")
	m.check(os.Mkdir(m.dir+"/a, b", 0o755))
	m.write("a, b/file", "old")
	m.foci("fs", "snapshot", "create", "home", "monday")
	m.write("a, b/file", "new")
	m.foci("umount", "mnt")

	m.foci("mount", "--background", "home/a, b/", "mnt")
	m.wantFile("file", "new")
	m.wantFile(".snapshots/monday/file", "old")
	m.foci("umount", "mnt")

	d := m.mount("home/a, b", "--snapshot", "monday")
	m.wantFile("file", "old")
	if d.Subdir != "a, b" || d.Snapshot != "monday" || !strings.HasPrefix(m.options(), ",ro,") {
		t.Errorf("%+v has the options %s", d.Ready, m.options())
	}
	m.foci("fs", "snapshot", "rm", "home", "monday")
	m.foci("umount", "mnt")
	d.wantExit(0)

	m.expect(3, "there is no snapshot", binary, "mount", "home", "mnt", "--snapshot", "monday")
	m.expect(3, "does not exist", binary, "mount", "home/absent", "mnt")
	m.expect(1, "a part of a bucket cannot be mounted", binary, "mount", "photos/2026", "mnt")
	m.expect(1, "does not apply to an ordinary bucket", binary, "mount", "photos", "mnt", "--snapshot", "monday")
}
