package versioning

import (
	"errors"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/core/paxos"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/protocol/record"
)

// step continues an operation.
type step = func(now time.Duration) quorum.Out

// stepWith continues an operation with the result of the previous stage.
type stepWith[T any] = func(now time.Duration, result T) quorum.Out

// Machine runs one operation on the versions of an object, with a result of type T.
type Machine[T any] struct {
	operation
	start  step
	result T
}

// Start implements [quorum.Machine].
func (m *Machine[T]) Start(now time.Duration) quorum.Out { return m.start(now) }

// Result returns the result after Out.Done.
func (m *Machine[T]) Result() (T, error) { return m.result, m.err }

func (m *Machine[T]) finish(_ time.Duration, result T) quorum.Out {
	m.result = result
	return m.End()
}

func newMachine[T any](cfg quorum.Config, n foci.Name) *Machine[T] {
	cfg.Level = paxos.Level(cfg.Level)
	return &Machine[T]{operation: operation{cfg: cfg, name: n, id: foci.ObjectID(n)}}
}

// operation holds the stages that the machines are built from. Each stage calls its continuation
// if it succeeds, and otherwise ends the operation with an error.
type operation struct {
	quorum.Stages
	cfg  quorum.Config
	name foci.Name
	id   foci.ID

	deletes   bool // the operation's purpose is to delete a version
	changed   bool // a change was sent, so a failure leaves the outcome unknown
	erasing   bool // the only change so far is an erasure that is being stored
	offered   bool // an import has sent its record as the current version, or an insertion has sent its record
	inserts   bool // the noncurrent versions that the operation stores are new to the object
	needsCopy bool
	restarts  int
	erased    foci.Version         // erased, if not zero, is a version whose erasure the operation has stored on a quorum.
	applied   record.VersionHeader // applied is the header of the last compare-and-set, if it took effect.
	err       error
}

// maxRestarts limits how often an operation starts a step again because of concurrent changes.
const maxRestarts = 256

// Replan switches to a newer layout.
func (o *operation) Replan(now time.Duration, p quorum.Plan) quorum.Out {
	if o.cfg.Plan.Epoch < p.Epoch {
		o.cfg.Plan = p
	}
	return o.Stages.Replan(now, p)
}

// NeedsCopy reports that the operation failed for the reason that [paxos.Proposer.NeedsCopy]
// describes.
func (o *operation) NeedsCopy() bool { return o.needsCopy }

func (o *operation) fail(err error) quorum.Out {
	if o.changed && foci.KindOf(err) != foci.OutcomeUnknown {
		err = &foci.Error{Kind: foci.OutcomeUnknown, Msg: "the change may have taken effect, or may still take effect", Fix: "repeat the request", Err: err}
	}
	// The version was locked after the deletion's check. A replica may still accept the deletion once that lock has ended.
	if o.deletes && foci.KindOf(err) == foci.OutcomeUnknown && errors.Is(err, foci.ErrLocked) && !mutant.On(mutant.DeletionUnchecked) {
		err = quorum.Unrefused(err)
	}
	o.err = err
	return o.End()
}

// restart runs a step again after a concurrent change got in its way.
func (o *operation) restart(now time.Duration, again step) quorum.Out {
	if o.restarts++; o.restarts > maxRestarts || now >= o.cfg.Deadline {
		return o.fail(&foci.Error{Kind: foci.Busy, Msg: "too much contention: other clients keep changing the object's versions", Fix: "try again", RetryAfter: 50 * time.Millisecond})
	}
	return again(now)
}

// store writes a fact or an imported record to a quorum. A replica that lacks the object's base
// may refuse the record, so the caller must have read the object first.
func (o *operation) store(now time.Duration, rec record.Record, next step) quorum.Out {
	return o.storeVouched(now, rec, 0, next)
}

// storeVouched is like store, with a value for [quorum.Config.VouchedIn].
func (o *operation) storeVouched(now time.Duration, rec record.Record, vouchedIn foci.Epoch, next step) quorum.Out {
	cfg := o.cfg
	cfg.Adds, cfg.VouchedIn = o.inserts && rec.Op.HoldsVersion(), vouchedIn
	return o.write(now, quorum.NewRepeat(cfg, rec), next, func(now time.Duration) quorum.Out { return o.store(now, rec, next) })
}

// spread stores an erasure that some replica reported in the given epoch. If the layout changes or the replicas
// refuse a floor, spread calls reread, which must query the replicas again.
//
// A floor is sent as a repair, which replicas do not check. The floor is therefore sent only in the epoch in which the
// replica reported it. In that epoch, a concurrent insertion queries the same replica, and so sees the floor too. With
// object lock, replicas must check every erasure.
func (o *operation) spread(now time.Duration, e record.Erasure, seen foci.Epoch, next, reread step) quorum.Out {
	switch fact := e.Record(o.id, o.name); {
	case !e.AndOlder || o.cfg.Plan.Locked:
		return o.store(now, fact, next)
	case o.cfg.Plan.Epoch != seen:
		return o.restart(now, reread)
	default:
		return o.write(now, quorum.NewWriteBack(o.cfg, fact), next, reread)
	}
}

// write runs w. If replicas refuse the record because they lag, write brings a quorum up to the object's base and calls
// the continuation named "again".
func (o *operation) write(now time.Duration, w *quorum.Write, next, again step) quorum.Out {
	return o.Begin(now, w, func(now time.Duration) quorum.Out {
		first := o.erasing
		o.erasing = false
		switch _, err := w.Result(); {
		case err == nil:
			return next(now)
		case errors.Is(err, foci.ErrLocked), foci.KindOf(err) == foci.Denied:
			o.changed = o.changed && !first // if a replica may have stored the erasure, err says so
			return o.fail(err)
		case w.Outbid() || w.Lagging() || w.Replanned():
			return o.restart(now, func(now time.Duration) quorum.Out { return o.catchUp(now, again) })
		default:
			return o.fail(err)
		}
	})
}

// catchUp brings a quorum up to the object's base.
func (o *operation) catchUp(now time.Duration, next step) quorum.Out {
	return o.current(now, func(now time.Duration, c Current) quorum.Out {
		if !c.State.BaseOp.IsVersioned() { // all versions were erased and the object was destroyed
			return o.fail(foci.Errorf(foci.NotFound, "the object no longer has versions"))
		}
		return next(now)
	})
}

// propose runs a compare-and-set. It calls the step named "next" if the change took effect. It calls the step named
// "again" if the object changed first or the outcome is unknown. That step must read the object anew.
func (o *operation) propose(now time.Duration, c paxos.Change, next, again step) quorum.Out {
	c.Record.ID, c.Record.Name = o.id, o.name
	p := paxos.New(o.cfg, c)
	return o.Begin(now, p, func(now time.Duration) quorum.Out {
		_, err := p.Result()
		o.changed, o.applied = o.changed || !p.Untouched() || foci.KindOf(err) == foci.OutcomeUnknown, p.Header()
		o.offered = o.offered || (c.If.NoVersion || c.Edit.Kind == paxos.Insert) && !p.Untouched()
		switch kind := foci.KindOf(err); {
		case err == nil:
			return next(now)
		case kind == foci.PreconditionFailed, kind == foci.OutcomeUnknown && !errors.Is(err, foci.ErrLocked):
			return o.restart(now, again)
		}
		o.needsCopy = p.NeedsCopy()
		return o.fail(err)
	})
}

// content fetches the complete record of a version. It calls the continuation named "gone" if no group has the record
// any more.
func (o *operation) content(now time.Duration, v *Version, next stepWith[record.Record], gone step) quorum.Out {
	if v.Missing {
		return o.fail(foci.Errorf(foci.Gone, "no group has the content of version %v: delete that version", v.ID))
	}
	if v.Entry.Length == 0 {
		return next(now, record.Record{Entry: v.Entry, ID: o.id, Name: o.name, Meta: v.rawMeta})
	}
	g := quorum.NewGather(o.cfg, o.id, []record.Entry{v.Entry}, nil)
	return o.Begin(now, g, func(now time.Duration) quorum.Out {
		switch recs, err := g.Result(); {
		case err == nil:
			return next(now, recs[0])
		case foci.KindOf(err) == foci.NotFound:
			return o.restart(now, gone)
		default:
			return o.fail(err)
		}
	})
}
