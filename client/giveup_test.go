package client_test

import (
	"errors"
	"fmt"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/testing/bubble"
)

// TestOldOwnerNeverReturns: buckets have one group, and one of its two nodes burns. The other cannot
// take over from it, until an administrator gives up what was there: the rest stays.
func TestOldOwnerNeverReturns(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newManual(t, 2, 1, nil)
		conn := c.dialWith(client.Config{})
		s := conn.Session(client.SessionOptions{Timeout: patience})
		const objects = 40
		for i := range objects {
			put(t, s, fmt.Sprint(i), []byte("content"))
		}
		l := c.Layout
		gone := l.Backends[1].ID
		c.stop(1)
		if _, err := topology.ChangeLayout(t.Context(), conn, &topology.LayoutChange{GiveUp: gone}); foci.KindOf(err) != foci.Invalid {
			t.Errorf("nothing moves from it: %v", err)
		}
		for _, ch := range []*topology.LayoutChange{{Remove: []foci.BackendID{gone}}, {GiveUp: gone}} {
			if _, err := topology.ChangeLayout(t.Context(), conn, ch); err != nil {
				t.Fatal(err)
			}
		}
		c.settled()
		kept := 0
		for i := range objects {
			switch _, err := read(t.Context(), s, fmt.Sprint(i)); {
			case err == nil:
				kept++
			case !errors.Is(err, foci.NotFound):
				t.Fatal(err)
			}
		}
		if kept == 0 || kept == objects {
			t.Errorf("%d of %d objects are left", kept, objects)
		}
		put(t, s, "another", []byte("content"))
	})
}
