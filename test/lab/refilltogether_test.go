package lab

import (
	"bytes"
	"fmt"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/operate/topology"
)

// TestRecoveryByEqualTables refills an emptied disk by two equally good route tables, each
// limited to the same rate: both carry their part.
//
// Only the full scenario compares the parts, because they are equal only if the networks, not the CPU, are the
// bottleneck.
func TestRecoveryByEqualTables(t *testing.T) {
	parallelUnlessFull(t)
	const objects, size = 64, 1 << 20
	l := New(t)
	second := l.Network()
	a, b, c := l.Host("a", l.lan, second), l.Host("b", l.lan, second), l.Host("c", l.lan, second)
	k := l.ClusterIn([]int{0, 1}, "[repair]\nrate = \"200MiB\"\n[class.recovery]\ntables = [[0, 1]]\n", a, b, c)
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
	for _, h := range []*Host{a, c} {
		h.limit(0, "100mbit")
		h.limit(1, "100mbit")
	}
	first0, second0 := b.Received(0), b.Received(1)
	epoch := k.refill(b)
	l.Eventually(time.Minute, "the disk is full again", func() error {
		s, err := topology.Layout(t.Context(), cl)
		if err == nil && (s.Epoch < epoch || len(s.Moves) > 0) {
			err = fmt.Errorf("epoch %d has %d moves, and the refill began in epoch %d", s.Epoch, len(s.Moves), epoch)
		}
		return err
	})
	by0, by1 := b.Received(0)-first0, b.Received(1)-second0
	t.Logf("%.1f MB came by table 0, %.1f MB by table 1", float64(by0)/1e6, float64(by1)/1e6)
	want := int64(1 << 20)
	if Full() {
		want = objects * size / 3 // The share is less than half, because one pull is a large part of the total.
	}
	if least := min(by0, by1); least < want {
		t.Errorf("one table carried %d bytes of %d", least, objects*size)
	}
}
