package operation

import (
	"cmp"
	"time"

	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// watch is the set of attempts whose bodies may take longer than the stall time to transfer (long
// attempts). An attempt that is making progress does not count as stalled. Otherwise every large
// body would be sent twice over a slow link.
type watch struct {
	all    []*Attempt
	due    []*Attempt    // reused for the result of ToPoll
	polled time.Duration // time of the last ToPoll that returned all attempts
	stall  time.Duration // the smallest Op.Stall of the attempts' operations; 0 if none sets it
}

// pollWithin makes the watch poll often enough for the given stall time. It ignores a stall time of 0.
func (w *watch) pollWithin(stall time.Duration) {
	if stall > 0 && (w.stall == 0 || stall < w.stall) {
		w.stall = stall
	}
}

func (w *watch) add(a *Attempt) {
	w.pollWithin(a.Op.Stall)
	a.place = len(w.all)
	w.all = append(w.all, a)
}

func (w *watch) remove(a *Attempt) {
	if a.place < 0 {
		return
	}
	last := len(w.all) - 1
	w.all[a.place] = w.all[last]
	w.all[a.place].place = a.place
	w.all[last] = nil
	w.all = w.all[:last]
	a.place = -1
	if last == 0 {
		w.stall = 0
	}
}

// If there are at most fewLong long attempts, ToPoll returns all of them before every Tick, so progress is always seen
// before a request is declared stalled. If there are more long attempts, ToPoll returns all of them at most
// pollsPerStall times per stall time. In between, it returns only the attempts whose operation the Tick will wake.
const (
	fewLong       = 64
	pollsPerStall = 8
)

// ToPoll returns the attempts whose Progress the shell must report before a Tick. The
// slice is valid until the next event.
func (m *Machine) ToPoll(now time.Duration) []*Attempt {
	w := &m.long
	stall := m.cfg.Txn.Stall
	if w.stall > 0 {
		stall = min(stall, w.stall)
	}
	if len(w.all) > fewLong && now-w.polled < stall/pollsPerStall {
		return w.woken(now)
	}
	w.polled = now
	return w.all
}

// woken returns the attempts of the operations whose wake time has come.
func (w *watch) woken(now time.Duration) []*Attempt {
	clear(w.due)
	w.due = w.due[:0]
	for _, a := range w.all {
		if a.Op.wake != 0 && a.Op.wake <= now {
			w.due = append(w.due, a)
		}
	}
	return w.due
}

// queueStalls applies to an attempt that transfers nothing while the attempts ahead of it on the channel make progress.
// Such an attempt counts as making progress for at most queueStalls stall times. The limit is needed because the peer
// may never serve the waiting attempt.
const queueStalls = 8

// Progress records transferred bytes. The ownBytes argument counts the attempt's request and response
// bodies. The aheadBytes argument counts the bytes of the attempts ahead of this attempt on its
// channel, and is 0 if this attempt is not queued.
//
// If ownBytes has grown, the attempt is making progress. If only aheadBytes has grown, the attempt
// counts as making progress for a limited time. A version query never gets that allowance, because
// its response is usually small.
func (m *Machine) Progress(now time.Duration, a *Attempt, ownBytes, aheadBytes int64) {
	if a.IsCopy() { // the count grows while the forwarder works on the copy, and is not a number of bytes
		if ownBytes != a.moved {
			m.txns.Progress(now, a.request.id, a.Number)
		}
		a.moved = ownBytes
		return
	}
	stall := cmp.Or(a.Op.Stall, m.cfg.Txn.Stall)
	if ownBytes != a.moved {
		a.last = now
		a.Op.arrives = true
		if a.request.transfers() && now-a.sent >= quickRefusal {
			m.txns.Advanced(now, a.request.id)
		}
	}
	if a.Method == wire.MethodQuery {
		aheadBytes = 0
	}
	alive := ownBytes != a.moved ||
		aheadBytes != a.aheadBytes && aheadBytes != 0 && now-a.last < queueStalls*stall && !mutant.On(mutant.QueueIsSilence)
	a.moved, a.aheadBytes = ownBytes, aheadBytes
	if alive {
		a.Op.progress = true
		m.txns.Progress(now, a.request.id, a.Number)
	}
}

// Long reports whether the transfer of an attempt's bodies may exceed the stall time.
func (a *Attempt) Long() bool { return a.request.long }
