package lab

import (
	"bytes"
	"fmt"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
)

// TestTableDrops loses 20 % of the packets to a node by table 1, by which its disk is filled.
// The node notices, and goes on by table 0.
func TestTableDrops(t *testing.T) {
	if !Full() {
		t.Skip("a loss shows after some 50 pings, one a second: FOCI_LAB=full")
	}
	t.Parallel()
	l := New(t)
	second := l.Network()
	a, b, c := l.Host("a", l.lan, second), l.Host("b", l.lan, second), l.Host("c", l.lan, second)
	k := l.ClusterIn([]int{0, 1}, "[class.recovery]\ntables = [1, 0]\n[repair]\nrate = \"1MiB\"\n", a, b, c)
	k.Start()
	k.AwaitFullyConnected(10 * time.Second)
	s := k.Dial().Session(client.SessionOptions{Ack: foci.All, Timeout: 30 * time.Second})
	const objects, size = 300, 1 << 20
	for i := range objects {
		n := foci.Name{Bucket: "drops", Key: fmt.Sprint(i)}
		if _, err := s.Put(t.Context(), n, bytes.NewReader(make([]byte, size)), size, client.PutOptions{}); err != nil {
			t.Fatal(err)
		}
	}
	k.refill(b)
	l.LossOn(b, second, 0.2)
	in0, in1 := b.Received(0), b.Received(1)
	noticed := l.Eventually(4*time.Minute, "the refill goes by table 0", func() error {
		was0, was1 := in0, in1
		l.Pass(5 * time.Second)
		in0, in1 = b.Received(0), b.Received(1)
		if by0, by1 := in0-was0, in1-was1; by0 < 2<<20 || by1 > by0/10 {
			return fmt.Errorf("%d bytes came by table 0, %d by table 1", by0, by1)
		}
		return nil
	})
	t.Logf("the refill left table 1 %v after packets were lost there", noticed.Round(time.Second))
}
