package upgrade

import (
	"path/filepath"
	"strings"
	"testing"
)

// hasFormat2 is part of the error that a node returns to a release that knows only format 1.
const hasFormat2 = "has format 2, which this client's release cannot use"

// upgradesFileSystems upgrades file systems in which an old release's mounts have crashed and left journals.
func upgradesFileSystems(t *testing.T, old release, current string) {
	c := startRelease(t, old)
	trees := map[string]string{}
	for _, name := range []string{"opened", "untouched"} {
		c.run(old.binary, nil, "fs", "create", name, "--lease-ttl", "3s", "--encrypt")
		trees[name] = c.files(old.binary, name, "old")
	}
	compare := func(name string) {
		t.Helper()
		if got := c.files(current, name); got != trees[name] || !strings.Contains(got, "journaled") {
			t.Errorf("the file system %s has\n%swant\n%s", name, got, trees[name])
		}
	}
	c.Kill()
	c.start(current)
	compare("opened")
	c.refuses(current, "foci upgrade finalize", "fs", "upgrade", "opened")
	c.refuses(current, "foci upgrade finalize", "fs", "create", "later", "--format", "2")
	c.run(current, nil, "upgrade", "finalize")
	c.refuses(current, "only an administrator", "fs", "upgrade", "opened", "--credential", filepath.Join(c.keys, "client.credential"))
	for name := range trees {
		c.run(current, nil, "fs", "upgrade", name)
		c.refuses(old.binary, hasFormat2, "fs", "check", name, "--reclaim")
		c.refuses(old.binary, hasFormat2, "fs", "rm", name, "--yes")
		c.run(current, nil, "fs", "check", name)
		compare(name)
	}
	c.refuses(old.binary, hasFormat2, "backup", t.TempDir())

	// A new file system has format 1 in this cluster.
	c.run(current, nil, "fs", "create", "later")
	c.run(old.binary, nil, "fs", "check", "later")
	c.run(old.binary, nil, "bucket", "ls")
	backup := t.TempDir()
	c.run(current, nil, "backup", backup)
	c.refuses(old.binary, "later version", "restore", backup)
}
