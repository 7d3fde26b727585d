package keeper

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/testwait"
)

const (
	beat = 300 * time.Millisecond
	long = 30 * time.Second // nothing takes that long
)

// network carries messages between the keepers of a test. Links can be cut, and
// messages lost, delayed and repeated.
type network struct {
	mu    sync.RWMutex
	nodes map[foci.NodeID]*Keeper         // guarded by mu
	cut   func(from, to foci.NodeID) bool // guarded by mu; nil: no link is
	rough atomic.Bool
}

var errLost = errors.New("the message is lost")

func (n *network) call(from, to foci.NodeID, ctx context.Context, q []byte) ([]byte, error) {
	n.mu.RLock()
	k, cut := n.nodes[to], n.cut != nil && n.cut(from, to)
	n.mu.RUnlock()
	if k == nil {
		return nil, foci.Errorf(foci.Unreachable, "node %v is down", to)
	}
	q = bytes.Clone(q)
	if n.rough.Load() {
		wait.For(ctx, time.Duration(rand.IntN(20))*time.Millisecond)
		cut = cut || rand.IntN(100) < 5
		if rand.IntN(100) < 20 {
			go func() { // comes again, later
				wait.For(context.Background(), time.Duration(rand.IntN(400))*time.Millisecond)
				_, _ = k.Serve(context.Background(), from, q)
			}()
		}
	}
	if cut {
		<-ctx.Done()
		return nil, errLost
	}
	a, err := k.Serve(ctx, from, q)
	if n.rough.Load() && rand.IntN(100) < 5 {
		<-ctx.Done()
		return nil, errLost
	}
	return bytes.Clone(a), err
}

func (n *network) partition(cut func(from, to foci.NodeID) bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.cut = cut
}

// cluster is the nodes of a layout, each with a keeper.
type cluster struct {
	*testing.T
	net   network
	nodes []*node

	mu   sync.Mutex
	seen map[foci.Epoch][]byte // guarded by mu: the layout of each epoch that a node was told
}

// check wants one layout for each epoch, whichever node was told.
func (c *cluster) check(l *layout.Layout) {
	text, err := l.Marshal()
	if err != nil {
		c.Error(err)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if old, ok := c.seen[l.Epoch]; ok && !bytes.Equal(old, text) {
		c.Errorf("two layouts of epoch %d were committed", l.Epoch)
	}
	c.seen[l.Epoch] = text
}

type node struct {
	id     foci.NodeID
	fs     *vfs.Crashable
	layout *layout.Holder
	k      *Keeper
	fault  atomic.Pointer[error] // of each write; nil: writes succeed
}

// planned is a layout of n nodes, each with a backend.
func planned(t testing.TB, n int) *layout.Layout {
	t.Helper()
	var text strings.Builder
	text.WriteString("cluster = \"home\"\n")
	for i := range n {
		fmt.Fprintf(&text, "[[node]]\nname = \"n%d\"\naddr = [\"10.0.0.%d:1025:2-0\"]\n[[node.backend]]\ngroup = 1\ndir = \"/n%d\"\n", i, i+1, i)
	}
	p, err := layout.ParsePlan([]byte(text.String()))
	if err != nil {
		t.Fatal(err)
	}
	l, err := layout.Init(p, rand.NewChaCha8(sha256.Sum256([]byte("keepers"))))
	if err != nil {
		t.Fatal(err)
	}
	return l
}

func snapshotOf(t testing.TB, l *layout.Layout) *layout.Snapshot {
	t.Helper()
	s, err := layout.NewSnapshot(l)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// newCluster starts n nodes that work by the layout.
func newCluster(t *testing.T, l *layout.Layout) *cluster {
	c := &cluster{T: t, net: network{nodes: map[foci.NodeID]*Keeper{}}, seen: map[foci.Epoch][]byte{}}
	for i := range l.Nodes {
		n := &node{id: l.Nodes[i].ID, fs: vfs.NewCrashable(), layout: new(layout.Holder)}
		n.layout.Adopt(snapshotOf(t, l))
		c.nodes = append(c.nodes, n)
		c.start(n)
	}
	t.Cleanup(func() {
		for _, n := range c.nodes {
			c.stop(n)
		}
	})
	return c
}

func (c *cluster) start(n *node) {
	level := slog.LevelWarn
	if os.Getenv("KEEPER_DEBUG") != "" {
		level = slog.LevelDebug
	}
	log := slog.New(slog.NewTextHandler(c.Output(), &slog.HandlerOptions{Level: level})).With("node", n.id.Short())
	var k atomic.Pointer[Keeper]
	fs := vfs.WithErrors(n.fs, func(op vfs.Op) error {
		if f := n.fault.Load(); f != nil && op.Kind.ReadOrWrite() == errorfs.OpIsWrite {
			return *f
		}
		return nil
	})
	started := Start(Config{
		FS: fs, Dir: "/data", Node: n.id, Log: log, Heartbeat: beat,
		Host: fakeHost{
			layout: n.layout.Load,
			call: func(ctx context.Context, to foci.NodeID, q []byte) ([]byte, error) {
				return c.net.call(n.id, to, ctx, q)
			},
			adopt: func(l *layout.Layout) {
				c.check(l)
				n.layout.Adopt(snapshotOf(c, l))
				if k := k.Load(); k != nil {
					k.Adopted()
				}
			},
		},
	})
	k.Store(started)
	n.k = started
	c.net.mu.Lock()
	defer c.net.mu.Unlock()
	c.net.nodes[n.id] = started
}

// stop stops a node; it may be stopped already.
func (c *cluster) stop(n *node) {
	c.net.mu.Lock()
	delete(c.net.nodes, n.id)
	c.net.mu.Unlock()
	if n.k == nil {
		return
	}
	if err := testwait.Return(c.T, long, "the keeper closes", n.k.Close); err != nil {
		c.Errorf("closing: %v", err)
	}
	n.k = nil
}

// stopFailed stops a node whose disk does not work.
func (c *cluster) stopFailed(n *node) {
	k := n.k
	n.k = nil
	c.stop(n)
	if testwait.Return(c.T, long, "the keeper closes", k.Close) == nil {
		c.Error("a keeper whose directory has failed closes without an error")
	}
}

// next is the layout after the node's present one.
func (n *node) next() *layout.Layout {
	l := n.layout.Load().Clone()
	l.Epoch++
	return l
}

// change changes the layout from a node until it has succeeded, and returns the epoch.
func (c *cluster) change(n *node) foci.Epoch {
	c.Helper()
	return c.commit(n, func(*layout.Layout) {}).Epoch
}

// commit proposes an edit until it is committed, and returns the new layout. An election can leave the
// outcome of a proposal unknown. To avoid applying the edit twice, commit adds a marker to the layout's
// history, and looks for that marker before it retries.
func (c *cluster) commit(n *node, edit func(*layout.Layout)) (committed *layout.Layout) {
	c.Helper()
	mark, unknown := fmt.Sprint("change ", rand.Uint64()), false
	testwait.Until(c, long, "a change of the layout", func() error {
		committed = n.layout.Load().Clone()
		if unknown && slices.ContainsFunc(committed.History, func(e layout.Event) bool { return e.Why == mark }) {
			return nil
		}
		committed.Epoch++
		committed.Record(time.Now(), mark)
		edit(committed)
		err := n.k.Propose(context.Background(), committed.Epoch-1, committed)
		unknown = unknown || foci.KindOf(err) == foci.OutcomeUnknown
		return err
	})
	return committed
}

// move commits a layout that makes some nodes the keepers,
// and spreads it.
func (c *cluster) move(from *node, nodes ...*node) {
	c.Helper()
	next := c.commit(from, func(l *layout.Layout) {
		l.Keepers = nil
		for _, n := range nodes {
			l.Keepers = append(l.Keepers, n.id)
		}
	})
	for _, n := range c.nodes {
		n.layout.Adopt(snapshotOf(c, next))
		n.k.Adopted()
	}
}

// adopt waits until nodes work by an epoch.
func (c *cluster) adopt(e foci.Epoch, nodes ...*node) {
	c.Helper()
	for _, n := range nodes {
		testwait.Until(c, long, "a committed layout comes to "+n.id.Short(), func() error {
			if have := n.layout.Epoch(); have != e {
				return fmt.Errorf("it works by %d, want %d", have, e)
			}
			return nil
		})
	}
}

// leader waits for a leader among nodes.
func (c *cluster) leader(nodes ...*node) *node {
	c.Helper()
	var leader *node
	testwait.True(c, long, "a leader", func() bool {
		i := slices.IndexFunc(nodes, func(n *node) bool { return n.k.Status(context.Background()).Role == "leader" })
		if i >= 0 {
			leader = nodes[i]
		}
		return i >= 0
	})
	return leader
}

// fakeHost is a Host without backends that always trusts its layout.
type fakeHost struct {
	layout func() *layout.Snapshot
	call   func(context.Context, foci.NodeID, []byte) ([]byte, error)
	adopt  func(*layout.Layout)
}

func (h fakeHost) Layout() *layout.Snapshot { return h.layout() }
func (h fakeHost) Adopt(l *layout.Layout)   { h.adopt(l) }
func (fakeHost) LostEpoch() foci.Epoch      { return 0 }
func (fakeHost) Divergence() error          { return nil }

func (h fakeHost) Call(ctx context.Context, to foci.NodeID, q []byte) ([]byte, error) {
	return h.call(ctx, to, q)
}
