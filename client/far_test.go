package client_test

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/core/route"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/testing/testports"
)

// farAway forwards connections to a node, each way late by half of rtt.
type farAway struct {
	to  string
	rtt time.Duration
	all sync.WaitGroup
}

func newFarAway(t *testing.T, at, to string, rtt time.Duration) {
	t.Helper()
	ln, err := net.Listen("tcp", at)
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
			f.all.Go(func() { f.carry(in) })
		}
	})
	t.Cleanup(func() {
		_ = ln.Close()
		f.all.Wait()
	})
}

func (f *farAway) carry(in net.Conn) {
	out, err := net.Dial("tcp", f.to)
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

// TestDatacentersFarApart puts 5, 50 and 150 ms before three nodes. A get costs
// one round trip to the second nearest and a put two, whoever is the farthest;
// and a link that is merely long is neither stalled nor given up.
func TestDatacentersFarApart(t *testing.T) {
	rtts := []time.Duration{5 * time.Millisecond, 50 * time.Millisecond, 150 * time.Millisecond}
	c := newClusterWith(t, 3, 3, func(i int, cfg *node.Config) { farFrom(t, cfg, i, rtts[i]) })
	conn := c.dialWith(client.Config{})
	s := conn.Session(client.SessionOptions{Timeout: 20 * time.Second})
	for i := range 10 { // who is near is learnt
		put(t, s, fmt.Sprintf("warm/%d", i), []byte("x"))
	}
	var puts, gets []time.Duration
	for i := range 21 {
		key := fmt.Sprintf("far/%d", i)
		began := time.Now()
		put(t, s, key, []byte("content"))
		puts = append(puts, time.Since(began))
		began = time.Now()
		get(t, s, key, client.GetOptions{})
		gets = append(gets, time.Since(began))
	}
	slices.Sort(puts)
	slices.Sort(gets)
	second := rtts[1]
	if m := gets[len(gets)/2]; m < second || m > second*3/2 {
		t.Errorf("a get takes %v, want one round trip of %v", m, second)
	}
	if m := puts[len(puts)/2]; m < 2*second || m > 2*second*3/2 {
		t.Errorf("a put takes %v, want two round trips of %v", m, second)
	}
	t.Logf("median get %v, put %v", gets[len(gets)/2], puts[len(puts)/2])
	all, err := conn.Txns(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range all {
		// A node that has just started may answer Busy: that request is sent again after a backoff.
		if n := p.Is.Counters; n.Stalls > 0 || n.Resent > n.Backoffs {
			t.Errorf("%s: %d stalls and %d resends on ways that are merely long: %+v", p.Name, n.Stalls, n.Resent, n)
		}
	}
}

// TestLongObjectsFarApart checks that 4 MiB of content do not wait one round trip for each of
// their sixteen windows of credit. The round trip is long, so that CPU time is a small part of the
// result even under the race detector.
func TestLongObjectsFarApart(t *testing.T) {
	const rtt, limit = 200 * time.Millisecond, 12
	c := newClusterWith(t, 3, 3, func(i int, cfg *node.Config) { farFrom(t, cfg, i, rtt) })
	s := c.dialWith(client.Config{}).Session(client.SessionOptions{Timeout: 20 * time.Second})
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
	move := false
	c := newClusterWith(t, 3, 3, func(i int, cfg *node.Config) {
		if !move {
			return
		}
		moved := cfg.Layout.Nodes[i].Addrs[0]
		moved.Port = uint16(testports.Reserve(t, 1))
		cfg.Addresses = []route.Bind{{Addr: moved}}
	})
	put(t, c.dial(client.SessionOptions{Ack: foci.All, Timeout: 10 * time.Second}), "before", []byte("content"))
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
	s := c.dial(client.SessionOptions{Timeout: 10 * time.Second})
	put(t, s, "moved", []byte("content"))
	if got := get(t, s, "moved", client.GetOptions{}); string(got) != "content" {
		t.Errorf("got %q", got)
	}
}
