package client_test

import (
	"fmt"
	"iter"
	"strings"
	"testing"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testmain"
)

// listCost is the traffic of a client, from the counters of its channels.
type listCost struct{ requests, bytes int64 }

// listMeter measures the listings of one client in a cluster of its own.
type listMeter struct {
	tb      testing.TB
	cluster *cluster
	s       *client.Session
	peer    *peer.Peer
	groups  int // groups is the most groups that a listing asks without hedging.
}

const costBucket = "cost"

func newListMeter(c *cluster, groups int) *listMeter {
	conn := c.dialWith(client.Config{})
	return &listMeter{c.t, c, conn.Session(client.SessionOptions{}), peer.Of(conn), groups/2 + 1}
}

// store puts n empty objects, and then removes the objects for which key returns true. It uses
// another client, so that its requests are not counted.
func (m *listMeter) store(n int, key func(i int) (key string, remove bool)) {
	s := m.cluster.dial(client.SessionOptions{Ack: foci.All})
	eg, ctx := errgroup.WithContext(m.tb.Context())
	eg.SetLimit(128)
	for i := range n {
		eg.Go(func() error {
			k, remove := key(i)
			name := foci.Name{Bucket: costBucket, Key: k}
			_, err := s.Put(ctx, name, strings.NewReader(""), 0, client.PutOptions{})
			if err == nil && remove {
				_, err = s.Remove(ctx, name)
			}
			return err
		})
	}
	if err := eg.Wait(); err != nil {
		m.tb.Fatal(err)
	}
}

// traffic returns the client's counters for each group.
func (m *listMeter) traffic() map[foci.Group]listCost {
	all := map[foci.Group]listCost{}
	for _, l := range m.peer.Mesh().Links {
		for _, b := range m.peer.Layout().BackendsOf(l.Peer.Node) {
			c := all[b.Group]
			for _, ch := range l.Channels {
				if ch.Class == foci.Reg {
					c.requests, c.bytes = c.requests+ch.Sent, c.bytes+ch.BytesIn
				}
			}
			all[b.Group] = c
		}
	}
	return all
}

// measure returns the cost of a listing, which must have the given number of items. A busy machine
// causes resends and hedged requests, so measure takes the cheapest of three runs without hedging.
func (m *listMeter) measure(items int, list func() (int, error)) (least listCost) {
	m.tb.Helper()
	for runs, tries := 0, 0; runs < 3; tries++ {
		if tries == 100 {
			m.tb.Fatal("nearly every listing needed a hedged request; measure on a less busy machine")
		}
		before := m.traffic()
		if n, err := list(); err != nil || n != items {
			m.tb.Fatalf("listed %d items, want %d: %v", n, items, err)
		}
		var c listCost
		groups := 0
		for g, after := range m.traffic() {
			if after.requests > before[g].requests {
				groups++
				c.requests, c.bytes = c.requests+after.requests-before[g].requests, c.bytes+after.bytes-before[g].bytes
			}
		}
		if groups > m.groups {
			continue
		}
		if runs++; runs == 1 {
			least = c
		}
		least = listCost{min(least.requests, c.requests), min(least.bytes, c.bytes)}
	}
	return least
}

// page measures one page. The S3 gateway makes the same call for ListObjects.
func (m *listMeter) page(items int, o client.ListOptions) listCost {
	m.tb.Helper()
	o.Meta = true
	return m.measure(items, func() (int, error) {
		p, err := m.s.ListPage(m.tb.Context(), costBucket, o)
		return len(p.Items), err
	})
}

func countListed[T any](items iter.Seq2[T, error]) (n int, err error) {
	for _, err := range items {
		if err != nil {
			return n, err
		}
		n++
	}
	return n, nil
}

// TestListingCost checks that ten backends in a group send at most twice the bytes of one backend,
// and that each backend gets one request for a small listing.
func TestListingCost(t *testing.T) {
	t.Parallel()
	testmain.Slow(t)
	bubble.Test(t, func(t *testing.T) {
		var bytes []int64
		for _, nodes := range []int{1, 10} {
			m := newListMeter(newManual(t, nodes, 1, nil), 1)
			m.store(3000, func(i int) (string, bool) { return fmt.Sprintf("%03d/%d", i/10, i%10), false })
			bytes = append(bytes, m.page(1000, client.ListOptions{}).bytes)
			if c := m.page(10, client.ListOptions{Prefix: "007/"}); c.requests > int64(nodes) {
				t.Errorf("a small listing took %d requests with %d backends", c.requests, nodes)
			}
			if c := m.page(300, client.ListOptions{Delimiter: "/"}); c.requests > int64(nodes) {
				t.Errorf("a repeated page of folders took %d requests with %d backends", c.requests, nodes)
			}
		}
		if bytes[0] < 1000 || bytes[1] > 2*bytes[0] {
			t.Errorf("a page has %d bytes with one backend and %d bytes with ten", bytes[0], bytes[1])
		}
	})
}

// TestListingOmitsTombstones lists one key behind 400 removed keys, whose tombstones have 40 kB on each replica.
func TestListingOmitsTombstones(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const removed = 400
		m := newListMeter(newManual(t, 2, 2, nil), 2) // A quorum has both groups, so a slow response never makes the client ask for tombstones.
		m.store(removed+1, func(i int) (string, bool) { return fmt.Sprintf("%05d", i), i < removed })
		if c := m.page(1, client.ListOptions{}); c.bytes > 4000 {
			t.Errorf("the listing received %d bytes", c.bytes)
		}
		if keys := keysOf(t, m.s, costBucket, client.ListOptions{Removed: true}); len(keys) != removed+1 {
			t.Errorf("a listing with removed keys has %d keys, want %d", len(keys), removed+1)
		}
	})
}

// BenchmarkListingCost counts the requests and the received bytes of listings in three groups. Run
// it with -benchtime 1x.
func BenchmarkListingCost(b *testing.B) {
	for _, nodes := range []int{3, 12, 30} {
		b.Run(fmt.Sprintf("nodes=%d", nodes), func(b *testing.B) {
			const folders, files = 1000, 20
			m := newListMeter(newInRealTime(b, nodes), 3)
			m.store(folders*files, func(i int) (string, bool) { return fmt.Sprintf("live/%04d/%02d", i/files, i%files), false })
			m.store(6000, func(i int) (string, bool) { return fmt.Sprintf("sparse/%05d", i), i%5 != 0 })
			report := func(name string, pages int, cost func(page int) listCost) {
				var sum listCost
				for i := range pages {
					c := cost(i)
					sum = listCost{sum.requests + c.requests, sum.bytes + c.bytes}
				}
				b.Run(name, func(b *testing.B) {
					b.ReportMetric(0, "ns/op")
					b.ReportMetric(float64(sum.requests)/float64(pages), "requests")
					b.ReportMetric(float64(sum.bytes)/float64(pages), "bytes")
				})
			}
			report("keys", 8, func(page int) listCost {
				return m.page(1000, client.ListOptions{Prefix: "live/", After: fmt.Sprintf("live/%04d", page*1000/files)})
			})
			report("versions", 1, func(int) listCost {
				o := client.ListVersionsOptions{Prefix: "live/", Limit: 1001}
				return m.measure(o.Limit, func() (int, error) { return countListed(m.s.ListVersions(b.Context(), costBucket, o)) })
			})
			report("folders", 1, func(int) listCost { return m.page(folders, client.ListOptions{Prefix: "live/", Delimiter: "/"}) })
			report("small", 1, func(int) listCost { return m.page(files, client.ListOptions{Prefix: "live/0007/"}) })
			report("all", 1, func(int) listCost {
				o := client.ListOptions{Prefix: "live/"}
				return m.measure(folders*files, func() (int, error) { return countListed(m.s.List(b.Context(), costBucket, o)) })
			})
			m.groups = 3 // A page without tombstones needs all owners.
			report("removed", 1, func(int) listCost { return m.page(1000, client.ListOptions{Prefix: "sparse/"}) })
			m.store(50_001, func(i int) (string, bool) { return fmt.Sprintf("queue/%06d", i), i < 50_000 })
			report("queue", 1, func(int) listCost { return m.page(1, client.ListOptions{Prefix: "queue/"}) })
		})
	}
}
