package rebalance

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/cluster/layout"
)

func TestOnlyANewLayoutHastensARetry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var present atomic.Pointer[layout.Snapshot]
		old := &layout.Snapshot{Layout: &layout.Layout{Epoch: 1}}
		present.Store(old)
		f, w := New(Config{Host: &fakeHost{layout: present.Load}}), &filling{woken: make(chan struct{}, 1)}
		wantPause := func(want time.Duration) {
			t.Helper()
			began := time.Now()
			f.awaitRetry(t.Context(), w, old)
			if got := time.Since(began); got != want {
				t.Errorf("the retry came after %v, want %v", got, want)
			}
		}
		wait.Signal(w.woken) // Another backend's job has ended.
		wantPause(pollEvery)

		time.AfterFunc(time.Second, func() {
			present.Store(&layout.Snapshot{Layout: &layout.Layout{Epoch: 2}})
			wait.Signal(w.woken)
		})
		wantPause(time.Second)
	})
}
