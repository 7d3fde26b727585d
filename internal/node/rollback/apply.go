package rollback

import (
	"context"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/diskgen"
	"github.com/foci-store/foci/internal/storage/datadir"
)

// request is an action that the host performs on one generation.
type request struct {
	action diskgen.Action
	birth  foci.Birth
}

// apply performs the decided action on a backend. If an action needs the layout, apply passes the action to the host,
// and does so only once.
func (r *Detector) apply(ctx context.Context, o *localBackend) {
	l := r.cfg.Host.Layout()
	d, isOpen := r.decideOpen(l, o)
	if isOpen && d.Action == diskgen.Renew && r.renew(l, o, d) {
		d, isOpen = r.decideOpen(l, o)
	}
	if !isOpen || d.Action == diskgen.Renew {
		return
	}
	if err := o.Directory().SetAccused(d.Accused); err != nil {
		r.cfg.Log.Warn("cannot record which backends of a restored disk still need a refill", "backend", o.ID().Short(), "err", err)
	}
	r.retryRun(o)
	next := request{d.Action, d.Birth}
	switch d.Action {
	case diskgen.Settle:
		r.settle(o)
	case diskgen.Claim, diskgen.Reinstate, diskgen.Forfeit, diskgen.Close:
		if o.requested != next && ctx.Err() == nil {
			if d.Action == diskgen.Claim {
				r.cfg.Log.Error("a backend is lost", "err", r.Refusal(o.ID()))
			}
			r.cfg.Host.Resolve(o.ID())
		}
	}
	o.requested = next
}

// decideOpen returns the decision on a backend, unless the node has closed the backend or has no layout.
func (r *Detector) decideOpen(l *layout.Snapshot, o *localBackend) (d diskgen.Decision, isOpen bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if l == nil || !r.isOpen(o) {
		return d, false
	}
	return r.validator.Decide(o.ID(), r.placeOf(l, o)), true
}

// isOpen reports whether o belongs to the latest open of its backend. The caller holds mu.
func (r *Detector) isOpen(o *localBackend) bool { return (*r.local.Load())[o.ID()] == o && !o.isClosed }

// OriginOf returns the information from the layout that a directory needs for a new generation.
func OriginOf(l *layout.Snapshot, id foci.BackendID) datadir.Origin {
	origin := datadir.Origin{Epoch: l.Epoch}
	if b := l.Backend(id); b != nil {
		origin.Named = b.Birth
	}
	return origin
}

// renew durably marks a wrong copy of a disk as lost. Otherwise the backend would join quorums at the next start,
// before an observer could report the rollback.
func (r *Detector) renew(l *layout.Snapshot, o *localBackend, d diskgen.Decision) bool {
	origin := OriginOf(l, o.ID())
	if err := o.Directory().Rebirth(origin, d); err != nil {
		// No warning is needed if the layout names another generation, because the layout then keeps the directory out of quorum.
		if origin.Named.IsZero() || origin.Named == d.Birth {
			r.cfg.Log.Warn("cannot mark a backend as lost: the backend may wrongly count toward quorums after a restart", "backend", o.ID().Short(), "err", err)
		}
		return false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if (*r.local.Load())[o.ID()] == o {
		r.validator.Renewed(o.ID(), o.Directory().Birth())
		r.forgetVerdicts()
	}
	return true
}

func (r *Detector) settle(o *localBackend) {
	if err := o.Directory().ClearNew(); err != nil {
		r.cfg.Log.Warn("cannot record that a new backend has joined quorums; after a restart the backend waits for the other nodes again", "backend", o.ID().Short(), "err", err)
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.isOpen(o) {
		r.validator.Settled(o.ID())
	}
}

// retryRun calls BeginRun again for a directory whose disk was full when the directory was opened. It tries only after
// the log has grown, so that it wakes no idle disk.
func (r *Detector) retryRun(o *localBackend) {
	if end := o.Directory().LogEnd(); end != o.triedAt {
		o.triedAt = end
		_ = o.Directory().BeginRun() // Until this succeeds, the observers compare only positions.
	}
}
