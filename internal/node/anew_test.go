package node_test

import (
	"crypto/rand"
	"strings"
	"syscall"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/route"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testmain"
)

// threeDisks is the only node of a cluster, with a disk for each of three groups.
func threeDisks(t *testing.T) node.Config {
	t.Helper()
	cfg := config(t)
	p := &layout.Plan{Cluster: "test", Nodes: []layout.PlanNode{{Name: "a", Addrs: []route.Address{address(t)}}}}
	cfg.Dir = "/three"
	for g, dir := range []string{"/one", "/two", "/three/inside"} {
		p.Nodes[0].Backends = append(p.Nodes[0].Backends, layout.PlanBackend{Group: foci.Group(g + 1), Dir: dir})
		if g < 2 {
			cfg.Backends = append(cfg.Backends, node.Backend{Dir: dir})
		}
	}
	cfg.Backends = append(cfg.Backends, node.Backend{Dir: "/three/inside"})
	var err error
	if cfg.Layout, err = layout.Init(p, rand.Reader); err != nil {
		t.Fatal(err)
	}
	return cfg
}

// TestRefillIsCutOff: the disk of a node's backend was replaced, and the node ends just after
// it has begun to use the new one. No other node knows that there was another directory. The
// backend must not say that what it held never existed.
func TestRefillIsCutOff(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cfg := threeDisks(t)
		n := start(t, cfg)
		link := dial(t, n)
		soon(t, "an object is stored", func() bool {
			_, err := call(t, link, store(cfg.Layout, "key", "content"))
			return err == nil
		})
		close := func() {
			t.Helper()
			if err := n.Close(); err != nil {
				t.Fatal(err)
			}
		}
		close()
		if err := cfg.FS.RemoveAll("/one"); err != nil {
			t.Fatal(err)
		}
		n = start(t, cfg)
		if err := n.Reinitialize(cfg.Layout.Backends[0].ID); err != nil {
			t.Fatal(err)
		}
		close()
		n = start(t, cfg)
		q := query(cfg.Layout)
		if _, err := call(t, dial(t, n), q); err == nil { // it is stale once the layout has the claim
			t.Error("it votes")
		}
	})
}

// TestNewGroupOnANamedDisk: an administrator adds a backend in a group that is new, and names
// its directory. It is served at once, and after a restart.
func TestNewGroupOnANamedDisk(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cfg := threeDisks(t)
		n := start(t, cfg)
		var next *layout.Layout
		soon(t, "the layout is changed", func() (done bool) {
			l, err := n.ChangeLayout(t.Context(), &layout.Change{AddBackends: []layout.Backend{{Node: cfg.Layout.Nodes[0].ID, Group: 4, Dir: "/four"}}}, true)
			if err == nil {
				next = l
			} else {
				t.Log(err)
			}
			return err == nil
		})
		added := next.Backends[3].ID
		soon(t, "it is served", func() bool { return n.OwnBackend(added) != nil })
		if err := n.Close(); err != nil {
			t.Fatal(err)
		}
		if n = start(t, cfg); n.OwnBackend(added) == nil {
			t.Error("it is not served after a restart")
		}
	})
}

// TestNewDirectoryNeverVotes: a query may come at the moment when a backend begins anew.
func TestNewDirectoryNeverVotes(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		for range 10 {
			cfg := threeDisks(t)
			restart(t, cfg)
			if err := cfg.FS.RemoveAll("/one"); err != nil {
				t.Fatal(err)
			}
			n, id := start(t, cfg), cfg.Layout.Backends[0].ID
			done, voted := make(chan struct{}), make(chan bool)
			go func() {
				for {
					if n.InQuorum(id) {
						voted <- true
						return
					}
					select {
					case <-done:
						voted <- false
						return
					default:
					}
				}
			}()
			if err := n.Reinitialize(id); err != nil {
				t.Fatal(err)
			}
			close(done)
			if <-voted {
				t.Fatal("it voted")
			}
			if err := n.Close(); err != nil {
				t.Fatal(err)
			}
		}
	})
}

// TestOneDiskFails: the disk of one of three backends gives errors when the node is started.
// The others are served.
func TestOneDiskFails(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		for _, where := range []string{"/one", "/one/segments", "/one/index"} {
			cfg := threeDisks(t)
			restart(t, cfg)
			cfg.FS = vfs.WithErrors(cfg.FS, func(op vfs.Op) error {
				if strings.HasPrefix(op.Path, where) {
					return syscall.EIO
				}
				return nil
			})
			n, err := node.New(cfg)
			if err != nil {
				t.Errorf("%s: %v", where, err)
				continue
			}
			if n.OwnBackend(cfg.Layout.Backends[1].ID) == nil {
				t.Errorf("%s: another backend is not served", where)
			}
			_ = n.Close()
		}
	})
}
