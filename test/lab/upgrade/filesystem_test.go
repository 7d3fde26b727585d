package upgrade

import (
	"strings"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// usesFileSystem creates a file system in a cluster that a release has created. The release's clients
// must keep working on ordinary buckets, and its nodes must refuse to start.
func usesFileSystem(t *testing.T, old release, current string) {
	c := startRelease(t, old)
	create := func() error {
		s, done := c.session()
		defer done()
		return s.Client().CreateBucket(t.Context(), "home", client.BucketOptions{FileSystem: true})
	}
	for _, n := range c.Nodes {
		if err := create(); err == nil || !strings.Contains(err.Error(), "run an older release") {
			t.Fatalf("creating a file system in a mixed cluster: %v", err)
		}
		c.restart(n, current)
		c.run(old.binary, []byte("old"), "put", "ordinary/a")
		c.run(current, []byte("new"), "put", "ordinary/b")
	}
	testwait.Until(t, patience, "all nodes report their release", create)
	s, done := c.session()
	defer done()
	_, err := s.With(client.SessionOptions{FileSystem: client.FileSystemData}).Put(t.Context(), foci.Name{Bucket: "home", Key: "a"}, strings.NewReader("page"), 4, client.PutOptions{})
	must(t, err)

	c.run(old.binary, []byte("plain"), "put", "ordinary/a")
	c.run(old.binary, nil, "layout", "show")
	if out := string(c.run(old.binary, nil, "bucket", "ls")); !strings.Contains(out, "ordinary") || strings.Contains(out, "foci.") {
		t.Errorf("the release lists these buckets:\n%s", out)
	}
	for _, args := range [][]string{{"put", "home/a"}, {"put", "home/b", "--if-absent"}, {"rm", "home/a"}} {
		if o := c.try(old.binary, []byte("lost"), args...); o.status == 0 || !strings.Contains(string(o.stderr), "foci mount") {
			t.Errorf("%q: exit status %d, %s", args, o.status, o.stderr)
		}
	}
	if got := string(c.run(old.binary, nil, "get", "ordinary/a")) + string(c.run(old.binary, nil, "get", "home/a")); got != "plainpage" {
		t.Errorf("the release reads %q", got)
	}

	must(t, c.Nodes[0].Stop(patience))
	if err := c.Nodes[0].Start(old.binary, patience); err == nil {
		t.Error("a node of the release has started with a layout that has a file system")
	}
}
