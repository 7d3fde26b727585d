package upgrade

import (
	"strings"
	"testing"
)

// usesObjectModel turns on versioning in a cluster that a release has created. The release's clients
// must keep working on ordinary buckets, and its nodes must refuse to start.
func usesObjectModel(t *testing.T, old release, current string) {
	c := startRelease(t, old)
	reads := func(binary, name, want string) {
		t.Helper()
		if got := string(c.run(binary, nil, "get", name)); got != want {
			t.Errorf("%s: %q, want %q", name, got, want)
		}
	}
	c.run(old.binary, []byte("one"), "put", "kept/a")
	enable := []string{"bucket", "set", "kept", "--versioning", "enabled"}
	for _, n := range c.Nodes {
		c.refuses(current, "run an older release", enable...)
		c.restart(n, current)
	}
	c.run(current, nil, enable...)

	c.run(old.binary, []byte("plain"), "put", "ordinary/a")
	reads(old.binary, "ordinary/a", "plain")
	c.run(old.binary, nil, "ls", "ordinary")
	c.run(old.binary, nil, "layout", "show")
	if out := string(c.run(old.binary, nil, "bucket", "ls")); !strings.Contains(out, "ordinary") || strings.Contains(out, "foci.") {
		t.Errorf("the release lists these buckets:\n%s", out)
	}

	const upgrade = "the bucket keeps versions"
	reads(old.binary, "kept/a", "one")
	c.refuses(old.binary, upgrade, "put", "kept/a")
	c.run(current, []byte("two"), "put", "kept/a")
	for _, args := range [][]string{{"get", "kept/a"}, {"ls", "kept"}, {"rm", "kept/a"}, {"put", "kept/a", "--if-absent"}, {"bucket", "rm", "kept"}} {
		c.refuses(old.binary, upgrade, args...)
	}
	reads(current, "kept/a", "two")

	must(t, c.Nodes[0].Stop(patience))
	if err := c.Nodes[0].Start(old.binary, patience); err == nil {
		t.Error("a node of the release has started with a layout that needs the object model")
	}
}
