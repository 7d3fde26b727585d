package objectlock

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/core/versioning"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/testing/testmain"
)

// TestRefusalSeeds sends a request at about the time at which a protection begins or ends, while some messages arrive
// seconds late. A refused request must have no effect, even after repair.
func TestRefusalSeeds(t *testing.T) {
	testmain.Slow(t)
	outcomes := map[string]int{}
	for seed := *firstSeed; seed < *firstSeed+*seeds; seed++ {
		outcome, err := simulateRefusal(t, seed)
		if err != nil {
			t.Fatalf("-seed %d -seeds 1: %v", seed, err)
		}
		outcomes[outcome]++
	}
	t.Logf("the outcomes: %v", outcomes)
	if *seeds >= 100 && min(outcomes["refused"], outcomes["done"], outcomes["failed"]) < int(*seeds)/20 {
		t.Error("one of the outcomes is too rare")
	}
}

func simulateRefusal(t *testing.T, seed uint64) (outcome string, problem error) {
	t.Helper()
	w := newWorld(seed)
	w.setting.Enabled, w.gateways = w.rand.IntN(4) > 0, float64(w.rand.IntN(2))
	id := w.mustPut(t)
	w.setting.Enabled = true // The version may be older than the bucket's object lock.
	isCurrent := w.rand.IntN(2) == 0
	if !isCurrent {
		w.mustPut(t)
	}
	const span = 200 * time.Millisecond
	soon := func() time.Duration { return time.Duration(w.rand.Int64N(int64(span))) }
	hold := func(h record.Hold, then func(error)) {
		w.change(wire.ObjectLock{Version: id, Action: wire.SetLegalHold, Lock: record.Lock{Hold: h}}, true, then)
	}
	lift := func(error) { w.after(soon(), func() { hold(record.HoldOff, func(error) {}) }) }
	end := w.now + time.Minute
	lock := record.Lock{Mode: record.Compliance, Until: worldStart.Add(end).UnixMicro()}
	w.change(wire.ObjectLock{Version: id, Action: wire.SetRetention, Lock: lock}, true, func(error) {})
	w.settle()
	switch w.rand.IntN(3) {
	case 0: // The retention ends.
		w.now = end - span/2
	case 1: // A hold is lifted.
		hold(record.HoldOn, func(error) {})
		w.settle()
		w.now = end + time.Minute
		lift(nil)
	default: // A hold is placed and lifted.
		w.now = end + time.Minute
		w.after(soon()/20, func() { hold(record.HoldOn, lift) })
	}
	w.replicas[w.rand.IntN(3)].ahead = time.Duration(w.rand.IntN(3)-1) * 2 * time.Second
	w.stalls, w.loss = []float64{0.05, 0.2}[w.rand.IntN(2)], []float64{0, 0.05}[w.rand.IntN(2)]

	var err error
	done := func(result error) { err = result }
	switch n := w.rand.IntN(3); {
	case n == 0:
		weaker := record.Lock{Mode: record.Governance, Until: lock.Until}
		w.changeThroughReplicas(wire.ObjectLock{Version: id, Action: wire.SetRetention, Lock: weaker}, done)
	case n == 1 && !isCurrent:
		cfg := w.writer()
		m := versioning.NewExpire(cfg, objectName, versioning.Selector{ID: id})
		w.runWriter(m, &cfg, func() { _, err = m.Result() })
	default:
		w.delete(id, false, done)
	}
	w.settle()
	w.stalls, w.loss = 0, 0
	w.maintain()
	switch {
	case err == nil:
		return "done", nil
	case !errors.Is(err, foci.ErrLocked) && !errors.Is(err, foci.Denied):
		return "failed", nil
	}
	w.get(id, func(_ string, getErr error) {
		w.readLock(id, func(r Record, readErr error) {
			if failed := errors.Join(getErr, readErr); failed != nil || r.Released || r.Lock.Mode != lock.Mode {
				problem = fmt.Errorf("the request was refused: %w\nbut the lock record is %+v, and the reads return %w", err, r, failed)
			}
		})
	})
	w.settle()
	return "refused", problem
}

// changeThroughReplicas changes a lock as a client does.
func (w *world) changeThroughReplicas(q wire.ObjectLock, done func(error)) {
	w.readLock(q.Version, func(r Record, err error) {
		if q.Name, q.Revision = objectName, r.Revision; err != nil {
			done(err)
			return
		}
		call := quorum.NewLockCall(w.config(), q)
		w.run(call, false, func() {
			_, err := call.Result()
			done(err)
		})
	})
}
