package upgrade

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
)

// usesProtection turns on encryption and object lock in a cluster that a release has created. The cluster must
// refuse both while it has a node of the release. Afterwards, the release must neither serve nor save the data.
func usesProtection(t *testing.T, old release, current string) {
	c := startRelease(t, old)
	keyFile := filepath.Join(t.TempDir(), "master.key")
	c.run(current, nil, "key", "create", "--master-key-file", keyFile)
	uses := [][]string{
		{"put", "ordinary/secret", "--encrypt"},
		{"bucket", "create", "sealed", "--encrypt"},
		{"bucket", "create", "locked", "--object-lock"},
	}
	for i, n := range c.Nodes {
		if i == len(c.Nodes)-1 {
			for _, args := range uses {
				c.refuses(current, "older release: "+filepath.Base(n.Dir), args...)
			}
			c.refuses(current, "no such object", "get", "ordinary/secret")
			c.run(old.binary, nil, "backup", filepath.Join(t.TempDir(), "mixed")) // The refusals have not ended the downgrade path.
		}
		c.configure(n, fmt.Sprintf("[encryption]\nmaster_key_file = %q\n", keyFile))
		c.restart(n, current)
	}
	for _, args := range uses {
		c.run(current, []byte("secret"), args...)
	}

	c.run(old.binary, []byte("old"), "put", "sealed/a")
	if out := string(c.run(current, nil, "stat", "sealed/a")); !strings.Contains(out, "master key default") {
		t.Errorf("the bucket's default does not apply to a put of the release:\n%s", out)
	}
	if got := string(c.run(old.binary, nil, "get", "sealed/a")); got != "old" {
		t.Errorf("the release reads %q", got)
	}
	c.refuses(old.binary, "upgrade the client", "get", "ordinary/secret")

	backup := filepath.Join(t.TempDir(), "backup")
	c.refuses(old.binary, "upgrade", "backup", backup)
	c.run(current, nil, "backup", backup)
	c.refuses(old.binary, "later version of foci", "backup", "--verify", backup)
	c.refuses(old.binary, "later version of foci", "restore", backup)

	n := c.Nodes[0]
	must(t, n.Stop(patience))
	c.unconfigure(n, "[encryption]")
	if err := n.Start(old.binary, patience); err == nil {
		t.Error("a node of the release has started with a layout that has data keys")
	}
}
