package node

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/foci-store/foci"
)

func TestCountersWaitOnlyForEarlierDeletesOfTheirBackend(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var deletes pendingDeletes
		own, hung := foci.BackendID{1}, foci.BackendID{2}
		waited := func(b foci.BackendID) time.Duration {
			began := time.Now()
			awaitDeletes(t.Context(), deletes.of(b))
			return time.Since(began)
		}
		deletes.begin(hung)
		time.AfterFunc(20*time.Millisecond, deletes.begin(own))
		time.AfterFunc(10*time.Millisecond, func() { deletes.begin(own) })
		if got := waited(own); got != 20*time.Millisecond {
			t.Errorf("waited %v for a delete that takes 20ms", got)
		}
		if got := waited(hung); got != deleteWait {
			t.Errorf("waited %v for a hung disk, want %v", got, deleteWait)
		}
	})
}
