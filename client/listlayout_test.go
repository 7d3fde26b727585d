package client

import (
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testcluster"
)

// TestListByOneLayout: a newer layout is adopted after a page's groups were chosen by the
// older one. Their backends must not be looked for in the newer one: it may have none, and
// the listing would be empty.
func TestListByOneLayout(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		nodes := testcluster.Start(t, testcluster.Config{Tables: testcluster.Nodes(1)})
		c, err := Dial(t.Context(), Config{Network: bubble.Net(t), Remotes: nodes.Addrs, Logger: testcluster.Logger()})
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = c.Close() }()
		n := foci.Name{Bucket: "test-bucket", Key: "k"}
		if _, err := c.Session(SessionOptions{}).Put(t.Context(), n, strings.NewReader(""), 0, PutOptions{}); err != nil {
			t.Fatal(err)
		}
		next := nodes.Layout.Clone()
		next.Epoch++
		next.Backends[0].Group, next.DefaultGroups = 2, []foci.Group{2}
		snap, err := layout.NewSnapshot(next)
		if err != nil {
			t.Fatal(err)
		}
		between := &Client{clientState: new(clientState), peer: c.peer, layout: new(layout.Holder), defaults: c.defaults} // its peer has the older layout
		between.layout.Adopt(snap)
		p, err := between.Session(SessionOptions{Timeout: 100 * time.Millisecond}).ListPage(t.Context(), n.Bucket, ListOptions{})
		if foci.KindOf(err) != foci.StaleLayout {
			t.Fatalf("%d keys, %v", len(p.Items), err)
		}
	})
}
