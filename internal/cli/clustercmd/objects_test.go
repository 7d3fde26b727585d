package clustercmd_test

import (
	"fmt"
	"io"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testcluster"
	"github.com/foci-store/foci/internal/testing/testmain"
)

// useFewPoints gives the backends of each group equal shares with four ring points each. Every command and every layout
// change parses all points, so the usual 64 points cost much CPU time. Call useFewPoints on the first layout, before a
// node starts. Later calls do nothing, and the full run keeps the usual points.
func useFewPoints(l *layout.Layout) {
	const points = 4
	if len(l.Backends[0].Points) <= points || testmain.Size(false, true) {
		return
	}
	groups := map[foci.Group][]*layout.Backend{}
	for i := range l.Backends {
		b := &l.Backends[i]
		b.Points = nil
		groups[b.Group] = append(groups[b.Group], b)
	}
	for g, backends := range groups {
		width := ^layout.Point(0) / layout.Point(points*len(backends))
		// The offset makes a backend share token ranges with several backends of each other group.
		offset := width / layout.Point(len(groups)) * layout.Point(g-1)
		for i := range points * len(backends) {
			b := backends[i%len(backends)]
			b.Points = append(b.Points, offset+layout.Point(i)*width)
		}
	}
}

// numbered returns n objects with the same content. Each key is the prefix and a number.
func numbered(prefix string, n int, content string) map[string]string {
	objects := map[string]string{}
	for i := range n {
		objects[fmt.Sprint(prefix, i)] = content
	}
	return objects
}

// forEachObject opens one client, and calls do for each object. Running a command for each object would connect to
// every node again.
func (c *faultyCluster) forEachObject(o client.SessionOptions, objects map[string]string, do func(s *client.Session, n foci.Name, content string) error) {
	c.t.Helper()
	cl, err := client.Dial(c.t.Context(), client.Config{Network: bubble.Net(c.t), Remotes: c.Addrs[:1], Logger: testcluster.Logger()})
	c.check(err)
	defer cl.Close()
	s := cl.Session(o)
	for key, content := range objects {
		n, err := foci.ParseName(key)
		c.check(err)
		if err := do(s, n, content); err != nil {
			c.t.Fatalf("%s: %v", key, err)
		}
	}
}

// putObjects stores objects in buckets that exist.
func (c *faultyCluster) putObjects(ack foci.Level, objects map[string]string) {
	c.t.Helper()
	c.forEachObject(client.SessionOptions{Ack: ack}, objects, func(s *client.Session, n foci.Name, content string) error {
		_, err := s.Put(c.t.Context(), n, strings.NewReader(content), int64(len(content)), client.PutOptions{})
		return err
	})
}

// wantObjects reads objects, and compares their content.
func (c *faultyCluster) wantObjects(read foci.Level, objects map[string]string) {
	c.t.Helper()
	c.forEachObject(client.SessionOptions{Read: read}, objects, c.compareObject)
}

func (c *faultyCluster) compareObject(s *client.Session, n foci.Name, want string) error {
	r, err := s.Get(c.t.Context(), n, client.GetOptions{})
	if err != nil {
		return err
	}
	defer r.Close()
	got, err := io.ReadAll(r)
	if err == nil && string(got) != want {
		return fmt.Errorf("the object has wrong content of %d bytes", len(got))
	}
	return err
}
