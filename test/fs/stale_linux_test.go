package fs

import (
	"os"
	"path/filepath"
	"testing"
)

// TestCheapOpensEndWithTheRights opens cached files again and again, while their credential is revoked.
func TestCheapOpensEndWithTheRights(t *testing.T) {
	t.Parallel()
	c, data := startWithSpareGroups(t, 1), content(1, 5000)
	c.foci("fs", "rm", "--yes", "home")
	c.foci("fs", "create", "home", "--lease-ttl", "2s")
	objects := c.mount()
	must(t, writeSynced(objects.path("file"), data))
	c.foci("fs", "snapshot", "create", "home", "kept")
	c.foci("put", "photos/file", objects.path("file"))
	must(t, objects.Stop(patience))

	reader := filepath.Join(c.dir, "reader.credential")
	c.foci("client-credential", "reader", "--key", filepath.Join(c.dir, "cluster.key"), "--rights", "*=r", "--out", reader)
	c.credential = reader
	objects.source, objects.flags = "photos", []string{"--read-only", "--max-stale", "1h"}
	objects.start(objects.Dir)
	mounts := []*mount{objects, c.mount(objects.flags...), c.mount("--snapshot", "kept", "--attr-timeout", "1h")}
	for _, m := range mounts {
		m.expect("file", data)
		m.expect("file", data)
	}
	must(t, os.WriteFile(filepath.Join(c.Nodes[0].Dir, "deny"), []byte("name client/reader\n"), 0o600))
	awaitEndOfReads(t, mounts, func(i int) error {
		_, err := os.ReadFile(mounts[i].path("file"))
		return err
	})
}
