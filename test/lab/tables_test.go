package lab

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/operate/topology"
)

// TestRecoveryByItsTable refills an emptied disk by table 1, which recovery prefers, while
// table 0 carries next to nothing. Table 1 is cut: the refill goes on by table 0 within 4 s,
// and returns when table 1 was healthy for as long as is set.
func TestRecoveryByItsTable(t *testing.T) {
	t.Parallel()
	const (
		objects, size = 80, 1 << 20
		settings      = "[repair]\nrate = \"2MiB\"\n[mesh]\nreturn = \"3s\"\n[class.recovery]\ntables = [1, 0]\n"
	)
	l := New(t)
	fast := l.Network()
	a, b, c := l.Host("a", l.lan, fast), l.Host("b", l.lan, fast), l.Host("c", l.lan, fast)
	k := l.ClusterIn([]int{0, 1}, settings, a, b, c)
	k.Start()
	k.AwaitFullyConnected(10 * time.Second)
	cl := k.Dial()
	s := cl.Session(client.SessionOptions{Ack: foci.All, Timeout: 30 * time.Second})
	for i := range objects {
		n := foci.Name{Bucket: "refill", Key: fmt.Sprint(i)}
		if _, err := s.Put(t.Context(), n, bytes.NewReader(make([]byte, size)), size, client.PutOptions{}); err != nil {
			t.Fatal(err)
		}
	}
	k.refill(b)
	slow0, fast0 := b.Received(0), b.Received(1)
	more := func(i int, since, bytes int64) func() error {
		return func() error {
			if n := b.Received(i) - since; n < bytes {
				return fmt.Errorf("%d bytes came", n)
			}
			return nil
		}
	}
	l.Eventually(30*time.Second, "the refill goes by table 1", more(1, fast0, 8<<20))
	if n := b.Received(0) - slow0; n > 1<<20 {
		t.Errorf("%d bytes came by table 0, want next to none", n)
	}

	cut := l.CutOn(b, 1)
	took := l.Eventually(10*time.Second, "the refill goes on by table 0", more(0, b.Received(0), 256<<10))
	if Full() && took > 4*time.Second {
		t.Errorf("the refill went on after %v, want 4 s at most", took)
	}
	cut.Heal()
	back := l.Eventually(30*time.Second, "the refill is back in table 1", more(1, b.Received(1), 2<<20))
	t.Logf("by table 0 after %v, back by table 1 %v after it was mended", took.Round(time.Millisecond), back.Round(time.Millisecond))
	l.Eventually(2*time.Minute, "the disk is full again", func() error {
		s, err := topology.Layout(t.Context(), cl)
		if err == nil && len(s.Moves) > 0 {
			err = errors.New("something moves")
		}
		return err
	})
	k.sameLogs()
}

// TestClientLeavesItsTable cuts the route table that a client prefers, under load. No
// operation fails, and the client returns to the table.
func TestClientLeavesItsTable(t *testing.T) {
	t.Parallel()
	l := New(t)
	fast := l.Network()
	hosts := []*Host{l.Host("a", l.lan, fast), l.Host("b", l.lan, fast), l.Host("c", l.lan, fast)}
	k := l.ClusterIn([]int{0, 2}, "", hosts...)
	k.Start()
	k.AwaitFullyConnected(10 * time.Second)
	cl := k.DialBy(foci.TablesInOrder(2, 0))
	in := func(table foci.Table) func() error { return func() error { return takes(cl, table) } }
	load := l.Load(cl, "puts", 20*time.Second)
	load.Progress(l, 100, 10*time.Second)
	l.Eventually(5*time.Second, "it uses table 2", in(2))
	var cuts []*Fault
	for _, h := range hosts {
		cuts = append(cuts, l.CutOn(h, 1))
	}
	l.Eventually(5*time.Second, "it uses table 0", in(0))
	load.Progress(l, 100, 5*time.Second)
	for _, c := range cuts {
		c.Heal()
	}
	back := l.Eventually(40*time.Second, "it uses table 2 again", in(2))
	load.Progress(l, 100, 10*time.Second)
	load.ReadBack()
	if n, err := load.Failed(); n > 0 {
		t.Errorf("%d puts failed, the first: %v", n, err)
	}
	t.Logf("%d puts, the slowest took %v; back %v after the table was mended", load.Acked(), load.Slowest().Round(time.Millisecond), back.Round(time.Millisecond))
}

// DialBy connects to the nodes, named by their addresses in table 0, and uses some tables.
func (c *Cluster) DialBy(tables foci.Tables) *client.Client {
	c.lab.t.Helper()
	cfg := client.Config{Timeout: 30 * time.Second, Cluster: c.name(), Credential: c.credential(), Tables: tables}
	for _, h := range c.hosts {
		cfg.Remotes = append(cfg.Remotes, h.Remote())
	}
	ctx, cancel := context.WithTimeout(c.lab.t.Context(), waitTimeout)
	defer cancel()
	cl, err := client.Dial(ctx, cfg)
	if err != nil {
		c.lab.t.Fatal(err)
	}
	c.lab.t.Cleanup(func() { _ = cl.Close() })
	return cl
}

// takes reports a node to which the client's requests take another table.
func takes(cl *client.Client, table foci.Table) error {
	for _, r := range peer.Routes(cl) {
		for _, c := range r.Classes {
			if c.Class == foci.Reg && c.Table != table {
				return fmt.Errorf("to %s it takes table %d: %s", r.Name, c.Table, c.Why)
			}
		}
	}
	return nil
}
