package rollback

import (
	"context"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/diskgen"
	"github.com/foci-store/foci/internal/storage/datadir"
)

// applyVerdict saves a backend's verdict in its directory. If the backend is lost, applyVerdict also
// notifies the host, once for each generation.
func (r *Detector) applyVerdict(ctx context.Context, id foci.BackendID, o *localBackend) {
	switch v := r.Validate(id); {
	case v.Lost():
		// An older copy always needs a new generation, even if the copy was made while the directory was new. The other nodes
		// remember a later log position for the copy's generation, so a refill alone would not bring the backend back into quorum.
		isOlderCopy := v == diskgen.RolledBack && o.Directory().Birth() == o.atOpen.Birth
		if o.reported && !isOlderCopy {
			return
		}
		if isOlderCopy && !r.isSuspect(id) {
			r.applyToSuspects(ctx)
		}
		if (isOlderCopy || !o.Directory().IsNew()) && !r.renewGeneration(id, o) {
			return
		}
		o.reported = true
		r.cfg.Log.Error("a backend is lost", "err", r.Refusal(id))
		if ctx.Err() == nil {
			r.cfg.Host.Lost(id)
		}
	case v == diskgen.InQuorum:
		o.reported = false
		if l := r.cfg.Host.Layout(); o.Directory().IsNew() && (l == nil || !isMoving(l, id)) {
			if err := o.Directory().ClearNew(); err != nil {
				r.cfg.Log.Warn("cannot record that a new backend has joined quorums; after a restart the backend waits for the other nodes again", "backend", id.Short(), "err", err)
			}
		}
	}
}

// applyToSuspects renews the backends that share a disk with a proven older copy. Call it before renewing that copy. The
// copy's renewal erases the proof, so the suspects would rejoin quorums after a crash.
func (r *Detector) applyToSuspects(ctx context.Context) {
	for id, o := range *r.local.Load() {
		if r.isSuspect(id) {
			r.applyVerdict(ctx, id, o)
		}
	}
}

func (r *Detector) isSuspect(id foci.BackendID) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.validator.IsSuspect(id)
}

// OriginOf returns the information from the layout that a directory needs for a new generation.
func OriginOf(l *layout.Snapshot, id foci.BackendID) datadir.Origin {
	origin := datadir.Origin{Epoch: l.Epoch}
	if b := l.Backend(id); b != nil {
		origin.Named = b.Birth
	}
	return origin
}

// renewGeneration gives a lost directory a new disk generation. Otherwise the backend would join quorums at
// the next start, before another node could report that the directory is lost.
func (r *Detector) renewGeneration(id foci.BackendID, o *localBackend) bool {
	origin := OriginOf(r.cfg.Host.Layout(), id)
	if err := o.Directory().Rebirth(origin); err != nil {
		// No warning is needed if the layout names another generation, because the layout then keeps the directory out of quorum.
		if origin.Named.IsZero() || origin.Named == o.Directory().Birth() {
			r.cfg.Log.Warn("cannot mark a backend as lost: the backend may wrongly count toward quorums after a restart", "backend", id.Short(), "err", err)
		}
		return false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.validator.SetGeneration(id, o.Directory().Birth())
	r.forgetVerdicts()
	return true
}
