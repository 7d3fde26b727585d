package commit

import (
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// TestRounds gives each write and each sync 100 ms.
func TestRounds(t *testing.T) {
	const ms, call = time.Millisecond, 100 * time.Millisecond
	type batch struct {
		arrives time.Duration
		isEmpty bool // isEmpty makes the backend leave without a write.
	}
	for name, c := range map[string]struct {
		batches []batch
		syncs   []time.Duration // syncs lists when the syncs begin.
	}{
		"one backend never waits":            {[]batch{{0, false}}, []time.Duration{100 * ms}},
		"waiting backends sync together":     {[]batch{{0, false}, {50 * ms, false}, {150 * ms, false}}, []time.Duration{300 * ms, 300 * ms, 300 * ms}},
		"a late backend waits for the syncs": {[]batch{{0, false}, {150 * ms, false}}, []time.Duration{100 * ms, 300 * ms}},
		"an empty batch delays nobody":       {[]batch{{0, false}, {50 * ms, true}}, []time.Duration{100 * ms}},
	} {
		synctest.Test(t, func(t *testing.T) {
			var r rounds
			var all sync.WaitGroup
			began, syncs := time.Now(), make(chan time.Duration, len(c.batches))
			for _, b := range c.batches {
				all.Go(func() {
					<-time.After(b.arrives)
					turn := r.join(nil)
					defer turn.leave()
					if b.isEmpty {
						return
					}
					<-time.After(call)
					turn.awaitSync()
					syncs <- time.Since(began)
					<-time.After(call)
				})
			}
			all.Wait()
			close(syncs)
			var got []time.Duration
			for at := range syncs {
				got = append(got, at)
			}
			if !slices.Equal(got, c.syncs) || r.members != 0 || r.waiting != 0 || r.isWriting || r.isSyncing {
				t.Errorf("%s: the syncs begin at %v, want %v; afterwards, the round has %d members", name, got, c.syncs, r.members)
			}
		})
	}
}

func TestStuckBackendDelaysASyncOnlyBriefly(t *testing.T) {
	for _, want := range []time.Duration{time.Second, maxTurnWait} {
		synctest.Test(t, func(t *testing.T) {
			var r rounds
			cancel, began := make(chan struct{}), time.Now()
			first := r.join(cancel)
			go r.join(nil)
			synctest.Wait()
			if want < maxTurnWait { // A small write arrives.
				time.AfterFunc(want, func() { close(cancel) })
			}
			first.awaitSync()
			if got := time.Since(began); got != want {
				t.Errorf("the sync begins after %v, want %v", got, want)
			}
		})
	}
}
