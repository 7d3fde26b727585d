package layout

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/foci-store/foci"
)

func TestAwaitWakesForTheLayoutThatMeetsItsCondition(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var h Holder
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		await := func(epoch foci.Epoch) chan bool {
			result := make(chan bool, 1)
			go func() { result <- h.Await(ctx, func(s *Snapshot) bool { return s.Epoch >= epoch }) }()
			return result
		}
		second, never := await(2), await(100)
		for epoch := range foci.Epoch(2) {
			if synctest.Wait(); len(second) > 0 {
				t.Fatalf("Await returns at epoch %d, want 2", epoch)
			}
			next := &Snapshot{Layout: new(Layout)}
			next.Epoch = epoch + 1
			h.Adopt(next)
		}
		if !<-second || !<-await(1) {
			t.Error("Await reports false for a layout that meets its condition")
		}
		cancel()
		if <-never {
			t.Error("Await reports true after its context has ended")
		}
	})
}
