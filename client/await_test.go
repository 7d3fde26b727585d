package client_test

import (
	"context"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/testing/bubble"
)

// TestAwait: each change of an object is told soon, while a node is down.
func TestAwait(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		s, other := c.dial(client.SessionOptions{}), c.dial(client.SessionOptions{})
		told := make(chan foci.Version)
		next := func(after foci.Version) {
			go func() {
				v, err := s.Await(t.Context(), name("k"), after)
				if err != nil {
					t.Error(err)
				}
				told <- v
			}()
		}
		next(foci.Version{})
		for i := range 6 {
			if i == 3 {
				c.stop(2)
			}
			put, err := putIf(t, other, "k", "x", client.PutOptions{})
			if err != nil {
				t.Fatal(err)
			}
			select {
			case v := <-told:
				if v != put {
					t.Fatalf("told of %v, want %v", v, put)
				}
			case <-time.After(wire.MaxAwait * 3 / 4): // After MaxAwait, the client asks again and finds the change anyway.
				t.Fatalf("change %d was not told", i)
			}
			next(put)
		}
		if _, err := other.Remove(t.Context(), name("k")); err != nil {
			t.Fatal(err)
		}
		v := <-told
		ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
		defer cancel()
		if _, err := s.Await(ctx, name("k"), v); foci.KindOf(err) != foci.Canceled {
			t.Fatalf("nothing has changed: %v", err)
		}
	})
}
