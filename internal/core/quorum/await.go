package quorum

import (
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// Await waits until a replica has a transaction of an object that is newer than a given
// version. It queries enough groups to intersect every quorum, and replaces each group that
// fails. It therefore misses no acknowledged change while enough groups respond.
type Await struct {
	op
	id    foci.ID
	after foci.Version
	wait  time.Duration
	asked int
	open  int
	newer foci.Version
}

// NewAwait returns a machine that waits for a version of the object that is newer than the given
// version. The maxWait argument limits how long each replica waits.
func NewAwait(cfg Config, id foci.ID, knownVersion foci.Version, maxWait time.Duration) *Await {
	return &Await{op: op{cfg: cfg}, id: id, after: knownVersion, wait: maxWait}
}

// Start implements [Machine].
func (w *Await) Start(time.Duration) Out {
	w.begin()
	w.asked, w.open = 0, 0
	for w.asked < min(w.cfg.Holders(), len(w.cfg.Plan.Groups)) {
		w.askNext()
	}
	return w.output()
}

func (w *Await) askNext() {
	g := w.cfg.Plan.Groups[w.asked]
	w.ask(g, &wire.Await{Target: wire.Target{Epoch: w.cfg.Plan.Epoch, Group: g}, ID: w.id, After: w.after, Wait: w.wait})
	w.asked++
	w.open++
}

// Answer handles the result of a replica request.
func (w *Await) Answer(_ time.Duration, request RequestID, a Answer) Out {
	g, current := w.observe(request, &a)
	if !current || w.done || w.awaiting != 0 || w.stale(&a) {
		return w.output()
	}
	w.open--
	m, ok := a.Msg.(*wire.Awaited)
	switch {
	case a.Err == nil && ok && w.after.Less(m.Newest):
		w.newer = m.Newest
		w.finish(nil)
	case a.Err == nil && ok:
		if w.open == 0 {
			w.finish(nil)
		}
	default:
		if a.Err == nil {
			a.Err = foci.Errorf(foci.Protocol, "group %d: the response has an unexpected type (%T)", g, a.Msg)
		}
		w.fail(g, &a, a.Err)
		if w.asked < len(w.cfg.Plan.Groups) {
			w.askNext()
		} else {
			w.finish(w.explain(foci.NoQuorum, "too few groups are available to report changes", "run foci node ls to see which nodes are down"))
		}
	}
	return w.output()
}

// Wake must be called at the time in Out.Wake.
func (w *Await) Wake(now time.Duration) Out {
	if !w.done && w.expired(now) {
		w.finish(nil) // no newer version appeared in time
	}
	return w.output()
}

// Replan switches to a newer layout and asks its groups.
func (w *Await) Replan(now time.Duration, p Plan) Out {
	if w.replan(p) {
		return w.Start(now)
	}
	return w.output()
}

// Result returns the newer version once the machine is done, or zero if none appeared in time.
func (w *Await) Result() (foci.Version, error) { return w.newer, w.err }

func (w *Await) output() Out {
	w.wakeAt(0)
	return w.take()
}
