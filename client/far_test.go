package client_test

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"net/netip"
	"sync"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/core/route"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testports"
	"github.com/foci-store/foci/internal/testing/testwait"
	"github.com/foci-store/foci/internal/transport/network"
)

// farAway forwards connections to a node, each way late by half of rtt.
type farAway struct {
	to  string
	rtt time.Duration
	all sync.WaitGroup
}

func newFarAway(t *testing.T, at, to string, rtt time.Duration) {
	t.Helper()
	ln, err := network.Listen(bubble.Net(t), at)
	if err != nil {
		t.Fatal(err)
	}
	f := &farAway{to: to, rtt: rtt}
	f.all.Go(func() {
		for {
			in, err := ln.Accept()
			if err != nil {
				return
			}
			f.all.Go(func() { f.carry(t, in) })
		}
	})
	t.Cleanup(func() {
		_ = ln.Close()
		f.all.Wait()
	})
}

func (f *farAway) carry(t *testing.T, in net.Conn) {
	out, err := bubble.Net(t).Dial(t.Context(), "tcp", f.to)
	if err != nil {
		_ = in.Close()
		return
	}
	f.all.Go(func() { f.late(in, out) })
	f.late(out, in)
}

// late copies what comes, each piece as late as the way is long. Any number of
// pieces may be on the way.
func (f *farAway) late(from, to net.Conn) {
	type piece struct {
		bytes []byte
		due   time.Time
	}
	way := make(chan piece, 4096)
	f.all.Go(func() {
		for p := range way {
			time.Sleep(time.Until(p.due))
			if _, err := to.Write(p.bytes); err != nil {
				break
			}
		}
		_ = to.Close()
		for range way { // to its end
		}
	})
	defer close(way)
	for {
		buf := make([]byte, 32<<10)
		n, err := from.Read(buf)
		if n > 0 {
			way <- piece{buf[:n], time.Now().Add(f.rtt / 2)}
		}
		if err != nil {
			if err == io.EOF {
				return
			}
			_ = from.Close()
			return
		}
	}
}

// TestDatacentersFarApart uses three nodes with round-trip times of 5, 100 and 300 ms. A get costs one
// round trip to the second nearest node and a put costs two. High latency alone must not cause a stall
// or close a link. A slow machine can only add time, so the test checks the fastest get and the fastest
// put. Each must exceed its expected time by less than one round trip. The disks are in memory, because
// a slow fsync would count as a stall.
func TestDatacentersFarApart(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		rtts := []time.Duration{5 * time.Millisecond, 100 * time.Millisecond, 300 * time.Millisecond}
		c := newClusterWith(t, 3, func(i int, cfg *node.Config) {
			cfg.FS = vfs.NewCrashable()
			farFrom(t, cfg, i, rtts[i])
		})
		conn := c.dialWith(client.Config{})
		s := conn.Session(client.SessionOptions{Timeout: patience})
		put(t, s.With(ackAll), "warm", []byte("x")) // This put opens the links, which measure the distances.
		second, puts, gets := rtts[1], time.Hour, time.Hour
		testwait.Until(t, patience, "a get in one round trip and a put in two", func() error {
			for i := range 3 {
				key := fmt.Sprintf("far/%d", i)
				began := time.Now()
				put(t, s, key, []byte("content"))
				puts = min(puts, time.Since(began))
				began = time.Now()
				get(t, s, key, client.GetOptions{})
				gets = min(gets, time.Since(began))
			}
			if gets >= 2*second || puts >= 3*second {
				return fmt.Errorf("a get takes %v and a put %v, and a round trip %v", gets, puts, second)
			}
			return nil
		})
		if gets < second || puts < 2*second {
			t.Errorf("a get takes %v and a put %v, which is too fast for a quorum at %v", gets, puts, second)
		}
		// The fastest operation may have chosen the nearest nodes by chance, so check the order as well.
		testwait.Until(t, patience, "every operation asks the farthest node last", func() error {
			for i := range 20 {
				n := name(fmt.Sprint(i))
				if order := peer.Of(conn).Nearest(n.Bucket, foci.ObjectID(n)); order[2] != 3 {
					return fmt.Errorf("the order of the groups is %v", order)
				}
			}
			return nil
		})
		all, err := peer.Txns(t.Context(), conn)
		if err != nil {
			t.Fatal(err)
		}
		for _, p := range all {
			// A node that has just started may answer Busy: that request is sent again after a backoff.
			if n := p.Is.Counters; n.Stalls > 0 || n.Resent > n.Backoffs {
				t.Errorf("%s: %d stalls and %d resends on ways that are merely long: %+v", p.Name, n.Stalls, n.Resent, n)
			}
		}
	})
}

// TestLongObjectsFarApart checks that 4 MiB of content do not wait one round trip for each of
// their sixteen windows of credit. The round trip is long, so that CPU time is a small part of the
// result even under the race detector.
func TestLongObjectsFarApart(t *testing.T) {
	testmain.Slow(t)
	bubble.Test(t, func(t *testing.T) {
		const limit = 12
		rtt := 200 * time.Millisecond
		if testing.Short() { // The runs with the race detector use -short.
			rtt *= 3
		}
		c := newClusterWith(t, 3, func(i int, cfg *node.Config) { farFrom(t, cfg, i, rtt) })
		s := c.dialWith(client.Config{}).Session(client.SessionOptions{Timeout: patience})
		content := bytes.Repeat([]byte("content "), 4<<20/8)
		puts, gets := time.Hour, time.Hour
		for i := 0; i < 4 && max(puts, gets) > limit*rtt; i++ { // The first transfers also open channels.
			began := time.Now()
			put(t, s, "far", content)
			puts = min(puts, time.Since(began))
			began = time.Now()
			get(t, s, "far", client.GetOptions{})
			gets = min(gets, time.Since(began))
		}
		t.Logf("a put takes %v and a get %v", puts, gets)
		if max(puts, gets) > limit*rtt {
			t.Errorf("a put or a get takes more than %d round trips of %v", limit, rtt)
		}
	})
}

// farFrom puts a way of that length before a node.
func farFrom(t *testing.T, cfg *node.Config, i int, rtt time.Duration) {
	known := cfg.Layout.Nodes[i].Addrs[0]
	listen := netip.MustParseAddrPort(testports.Addr(t))
	newFarAway(t, known.HostPort(), listen.String(), rtt)
	cfg.Addresses = []route.Bind{{Addr: known, Listen: listen}}
}

// TestNodesThatHaveMoved starts nodes again at other addresses than the layout has
// for them, before anybody has told that: a client that is given the new ones
// uses these.
func TestNodesThatHaveMoved(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		move := false
		c := newClusterWith(t, 3, func(i int, cfg *node.Config) {
			if !move {
				return
			}
			moved := cfg.Layout.Nodes[i].Addrs[0]
			moved.Port = uint16(testports.Reserve(t, 1))
			cfg.Addresses = []route.Bind{{Addr: moved}}
		})
		put(t, c.dial(client.SessionOptions{Ack: foci.All, Timeout: patience}), "before", []byte("content"))
		for i := range c.Nodes {
			c.stop(i)
		}
		move = true
		for i := range c.Nodes {
			c.start(i)
		}
		for i, n := range c.Nodes {
			a, err := route.ParseAddress(n.Status().Addrs[0])
			if err != nil {
				t.Fatal(err)
			}
			c.Addrs[i] = a.Remote().String()
		}
		s := c.dial(client.SessionOptions{Timeout: patience})
		put(t, s, "moved", []byte("content"))
		if got := get(t, s, "moved", client.GetOptions{}); string(got) != "content" {
			t.Errorf("got %q", got)
		}
	})
}
