package node_test

import (
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testmain"
)

// TestHintsArePaced: a client whose hint has had a long history compared waits for the delivery
// of its next hint for that history.
func TestHintsArePaced(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		// The history is compared twice: before and after its base is copied. 32 transactions are
		// free, and a second's 2,000.
		const versions, debt = 4016, 3 * time.Second
		g := guard(t)
		var puts errgroup.Group
		puts.SetLimit(32)
		for range versions {
			puts.Go(func() error {
				s := g.store("photos", "long")
				_, err := g.link.Call(t.Context(), foci.Reg, methodOf(s), s.Append(nil), s.Record.Payload)
				return err
			})
		}
		if err := puts.Wait(); err != nil {
			t.Fatal(err)
		}
		g.second(t)
		delivered := func() bool { return g.node.Status().Backends[0].Hints == 0 }
		began := time.Now()
		g.allowed(t, g.hint("photos", "long"))
		soon(t, "the first hint is delivered", delivered)
		g.allowed(t, g.hint("photos", "long"))
		soon(t, "the second hint is delivered", delivered)
		if took := time.Since(began); took < debt {
			t.Errorf("both hints were delivered after %v, want at least %v", took, debt)
		}
	})
}
