package lock_test

import (
	"math"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/foci-store/foci/internal/testing/bubble"
)

// event is one call of Lock or Unlock.
type event struct {
	unlock bool
	token  uint64
}

// service is what a lock is while no session ends: it has one holder at a time, and tokens only grow.
var service = porcupine.Model{
	Init: func() any { return event{unlock: true} },
	Step: func(state, input, _ any) (bool, any) {
		last, now := state.(event), input.(event)
		if now.unlock {
			return !last.unlock && last.token == now.token, now
		}
		return last.unlock && last.token < now.token, now
	},
}

// TestService: processes that lock and unlock while the nodes restart, one after the other, hold the lock one at
// a time, each with a greater token.
func TestService(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const processes, rounds = 10, 4
		c := newCluster(t)
		var mu sync.Mutex
		var history []porcupine.Operation
		began := time.Now()
		var ticks atomic.Int64 // A counter orders the calls, because many happen at the same simulated time.
		now := func() int64 { return ticks.Add(1) }
		note := func(id int, call int64, e event, err error) {
			op := porcupine.Operation{ClientId: id, Input: e, Call: call, Return: now()}
			if err != nil { // it may take effect later: the session goes on trying
				op.Return = math.MaxInt64
			}
			mu.Lock()
			defer mu.Unlock()
			history = append(history, op)
		}
		var wg sync.WaitGroup
		for id := range processes {
			m := c.session(time.Minute).Mutex("m")
			wg.Go(func() {
				for range rounds {
					call := now()
					held, err := m.Lock(t.Context())
					if err != nil {
						t.Logf("process %d: %v", id, err)
						continue
					}
					note(id, call, event{token: held.Fence().Token}, nil)
					time.Sleep(200 * time.Millisecond)
					call = now()
					err = held.Unlock(t.Context())
					note(id, call, event{unlock: true, token: held.Fence().Token}, err)
				}
			})
		}
		for i := range 3 {
			time.Sleep(time.Second)
			if err := c.Stop(i); err != nil {
				t.Error(err)
			}
			time.Sleep(time.Second)
			if err := c.Start(i); err != nil {
				t.Fatal(err)
			}
		}
		wg.Wait()
		if len(history) < processes*rounds {
			t.Errorf("only %d calls have succeeded", len(history))
		}
		if got := porcupine.CheckOperationsTimeout(service, history, 20*time.Second); got != porcupine.Ok {
			t.Fatalf("%v: %+v", got, history)
		}
		t.Logf("%d calls in %v", len(history), time.Since(began))

		history = append(history, porcupine.Operation{Input: event{token: 1}, Call: now(), Return: now()})
		if porcupine.CheckOperations(service, history) {
			t.Error("a token that was used before is not noticed")
		}
	})
}
