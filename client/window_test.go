package client_test

import (
	"bytes"
	"strconv"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testmain"
)

// TestLongPutsAreSentOnce: a client puts more at a time than a link and a node hold. No
// body is refused, so none is sent twice.
func TestLongPutsAreSentOnce(t *testing.T) {
	testmain.Slow(t)
	bubble.Test(t, func(t *testing.T) {
		conn := newCluster(t, 1).dialWith(client.Config{})
		s := conn.Session(client.SessionOptions{Timeout: patience, Stall: time.Minute})
		resent := func() (n uint64) {
			all, err := peer.Txns(t.Context(), conn)
			if err != nil {
				t.Fatal(err)
			}
			for _, p := range all {
				n += p.Is.Counters.Resent
			}
			return n
		}
		content := random(foci.MaxPayload, 1)
		put(t, s, "first", content)
		before := resent()
		var puts []*client.Future[client.Result]
		for i := range testmain.Size(34, 48) { // A link holds 32 of these bodies.
			puts = append(puts, s.PutAsync(t.Context(), name(strconv.Itoa(i)), bytes.NewReader(content), int64(len(content)), client.PutOptions{}, nil))
		}
		for _, f := range puts {
			if _, err := f.Wait(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		if n := resent() - before; n > 0 {
			t.Errorf("%d requests were sent again, want none", n)
		}
	})
}
