package client_test

import (
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/testing/bubble"
)

// served is how many requests of a method the nodes have answered.
func served(t *testing.T, c *client.Client, method string) (n uint64) {
	t.Helper()
	all, err := peer.Mesh(t.Context(), c)
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range all {
		if p.Is == nil {
			t.Fatalf("%s does not answer: %s", p.Name, p.Error)
		}
		for _, s := range p.Is.Served {
			if s.Method == method {
				for _, took := range s.Took.Buckets {
					n += took
				}
			}
		}
	}
	return n
}

// TestManyCallersOfASession: of many callers who change one version through a session the first one asks the
// replicas, and the others hear at once what it has left. Each gets through in the end.
func TestManyCallersOfASession(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const callers, times = 16, 5
		// A change must take time, because only the callers that sent their requests before it began are refused at once.
		nodes := newClusterWith(t, 3, func(_ int, cfg *node.Config) {
			cfg.FS = beforeLogSync(func() { time.Sleep(time.Millisecond) })
		})
		c := nodes.dialWith(client.Config{})
		s := c.Session(client.SessionOptions{})
		first, err := putIf(t, s, "k", "0", client.PutOptions{Fence: client.Strict(name("k"))})
		if err != nil {
			t.Fatal(err)
		}
		before := served(t, c, "prepare")
		var refused atomic.Int64
		var all sync.WaitGroup
		for range callers {
			all.Go(func() {
				v := first
				for done := 0; done < times; {
					next, err := putIf(t, s, "k", "x", client.PutOptions{IfVersion: v})
					var found foci.Found
					switch {
					case err == nil:
						v, done = next, done+1
					case errors.As(err, &found):
						v = found.Version
						refused.Add(1)
					default:
						t.Error(err)
						return
					}
				}
			})
		}
		all.Wait()
		n := served(t, c, "prepare") - before
		t.Logf("%d changes, %d refused, %d requests for promises", callers*times, refused.Load(), n)
		if n > uint64(refused.Load()) { // each takes two if it asks
			t.Errorf("%d refused changes took %d requests for promises", refused.Load(), n)
		}
	})
}

// TestStrict: a client that changes a strict object again and again needs promises for the first change
// alone. Others, and changes without a condition, get through all the same.
func TestStrict(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		nodes := newCluster(t, 3)
		c := nodes.dialWith(client.Config{})
		s, other := c.Session(client.SessionOptions{}), nodes.dial(client.SessionOptions{})
		v, err := putIf(t, s, "k", "0", client.PutOptions{IfAbsent: true, Fence: client.Strict(name("k"))})
		if err != nil {
			t.Fatal(err)
		}
		before := served(t, c, "prepare")
		for range 20 {
			if v, err = putIf(t, s, "k", "mine", client.PutOptions{IfVersion: v}); err != nil {
				t.Fatal(err)
			}
		}
		if n := served(t, c, "prepare") - before; n > 9 { // two or three each time that the test stands still for seconds
			t.Errorf("20 changes took %d requests for promises", n)
		}
		last := v
		if v, err = putIf(t, other, "k", "yours", client.PutOptions{IfVersion: v}); err != nil {
			t.Fatal(err)
		}
		if _, err := putIf(t, s, "k", "never", client.PutOptions{IfVersion: last}); foci.KindOf(err) != foci.PreconditionFailed {
			t.Errorf("for a version that another client has replaced: %v", err)
		}
		if _, err := putIf(t, s, "k", "mine", client.PutOptions{IfVersion: v}); err != nil {
			t.Fatal(err)
		}
		if _, err := appendTo(t.Context(), other, "k", " and yours"); err != nil {
			t.Fatal(err)
		}
		if got := get(t, s, "k", client.GetOptions{}); string(got) != "mine and yours" {
			t.Errorf("%q", got)
		}
		if _, err := putIf(t, other, "k", "plain", client.PutOptions{}); err != nil {
			t.Fatal(err)
		}
		if got := get(t, s, "k", client.GetOptions{}); string(got) != "plain" {
			t.Errorf("%q", got)
		}
	})
}
