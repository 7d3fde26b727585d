package client_test

import (
	"errors"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/route"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testcluster"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testports"
	"github.com/foci-store/foci/internal/transport/network"
)

// fence is in front of a node, and lets nothing of it through while shut says so.
type fence struct {
	to   string
	shut func() bool
	all  sync.WaitGroup
}

func newFence(t *testing.T, at, to string, shut func() bool) {
	t.Helper()
	ln, err := network.Listen(bubble.Net(t), at)
	if err != nil {
		t.Fatal(err)
	}
	f := &fence{to: to, shut: shut}
	f.all.Go(func() {
		for {
			in, err := ln.Accept()
			if err != nil {
				return
			}
			out, err := bubble.Net(t).Dial(t.Context(), "tcp", f.to)
			if err != nil {
				_ = in.Close()
				continue
			}
			f.all.Go(func() { f.carry(in, out) })
			f.all.Go(func() { f.carry(out, in) })
		}
	})
	t.Cleanup(func() {
		_ = ln.Close()
		f.all.Wait()
	})
}

func (f *fence) carry(from, to net.Conn) {
	defer from.Close()
	defer to.Close()
	b := make([]byte, 64<<10)
	for {
		n, err := from.Read(b)
		if err != nil || f.shut() {
			return
		}
		if _, err := to.Write(b[:n]); err != nil {
			return
		}
	}
}

// TestRecoveryWithoutAnAnswer: the node that has replaced the lost keepers cannot say so any more.
// Another node must not replace them, too: there would be two layouts.
func TestRecoveryWithoutAnAnswer(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		var open atomic.Bool
		var first atomic.Pointer[node.Node]
		recovered := func() bool {
			n := first.Load()
			return n != nil && n.Layout().Epoch > layout.Span && !open.Load()
		}
		c := testcluster.Start(t, testcluster.Config{
			Tables: testcluster.Nodes(4), Groups: 2,
			Change: func(i int, cfg *node.Config) {
				if i > 0 {
					return
				}
				behind := testports.Addr(t)
				at := cfg.Layout.Nodes[0].Addrs[0]
				cfg.Addresses = []route.Bind{{Addr: at, Listen: netip.MustParseAddrPort(behind)}}
				newFence(t, at.HostPort(), behind, recovered)
			},
		})
		first.Store(c.Nodes[0])
		conn, err := client.Dial(t.Context(), client.Config{Network: bubble.Net(t), Remotes: c.Addrs})
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		put(t, conn.Session(client.SessionOptions{Ack: foci.All, Timeout: patience}), "key", []byte("content"))
		for _, i := range []int{1, 2} {
			if err := c.Stop(i); err != nil {
				t.Fatal(err)
			}
		}
		_, err = topology.RecoverLayout(t.Context(), conn, foci.NodeID{}, false, "test")
		if !recovered() {
			t.Fatalf("the first node has not done it: %v", err)
		}
		if !errors.Is(err, foci.OutcomeUnknown) {
			t.Errorf("the answer was lost: %v", err)
		}
		open.Store(true)
		soon(t, "both nodes have one layout", func() bool { return c.Nodes[3].Layout().Sum() == c.Nodes[0].Layout().Sum() })
		for _, i := range []int{0, 3} {
			if why := c.Nodes[i].Status().NotVoting; why != "" {
				t.Errorf("node %d does not vote: %s", i+1, why)
			}
		}
	})
}

// TestRecoveriesAtOnce: a node is asked by several administrators at the same time.
func TestRecoveriesAtOnce(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := testcluster.Start(t, testcluster.Config{Tables: testcluster.Nodes(4), Groups: 2})
		conn, err := client.Dial(t.Context(), client.Config{Network: bubble.Net(t), Remotes: c.Addrs[:1]})
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		for _, i := range []int{1, 2} {
			if err := c.Stop(i); err != nil {
				t.Fatal(err)
			}
		}
		var all sync.WaitGroup
		for range 4 {
			all.Go(func() {
				_, err := topology.RecoverLayout(t.Context(), conn, c.Layout.Nodes[0].ID, false, "test")
				t.Log(err)
			})
		}
		all.Wait()
		if why := c.Nodes[0].Status().NotVoting; why != "" {
			t.Errorf("the node does not vote: %s", why)
		}
	})
}

// TestOtherLayoutIsGone: nodes have stopped because of another layout, and the node that had it is
// gone. The keepers work, and an administrator can have the nodes go on all the same.
func TestOtherLayoutIsGone(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := testcluster.Start(t, testcluster.Config{
			Tables: testcluster.Nodes(4), Groups: 3,
			Change: func(i int, cfg *node.Config) {
				cfg.Layout = cfg.Layout.Clone()
				cfg.Layout.Epoch = 5
				if i == 3 {
					cfg.Layout.Record(time.Unix(1, 0), "another change")
				}
			},
		})
		soon(t, "a node has seen the other layout", func() bool {
			return slices.ContainsFunc(c.Nodes[:3], func(n *node.Node) bool { return n.Status().NotVoting != "" })
		})
		conn, err := client.Dial(t.Context(), client.Config{Network: bubble.Net(t), Remotes: c.Addrs[:3]})
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		awaitKeepers(t, conn)
		if err := c.Stop(3); err != nil {
			t.Fatal(err)
		}
		if _, err := topology.RecoverLayout(t.Context(), conn, foci.NodeID{}, false, "test"); err != nil {
			t.Fatal(err)
		}
		for _, n := range c.Nodes[:3] {
			soon(t, "the node votes", func() bool { return n.Status().NotVoting == "" })
		}
	})
}
