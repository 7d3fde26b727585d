package peer

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/protocol/wire"
)

const (
	// minWitnessBackends excludes small clusters, in which a witness would be on the same disks as its record.
	minWitnessBackends = 4
	witnessTimeout     = 10 * time.Second
)

// KeepsWitnesses reports whether replicas store witnesses under a layout; see package witness. With only one group, no
// replica would remain for a witness to confirm.
func KeepsWitnesses(l *layout.Snapshot) bool {
	return l != nil && len(l.Backends) >= minWitnessBackends && len(l.GroupsOf(reserved.Bucket)) > 1
}

// TrustWitnesses records that a search which began under layout l has given every record its witness. [KeepsWitnesses] must
// be true for l.
func (p *Peer) TrustWitnesses(l *layout.Snapshot) { p.witnessed.Store(l) }

// TrustsWitnesses reports whether this process knows that every record has its witness. The process may have skipped
// layouts since [Peer.TrustWitnesses], so the result is true only if the groups and enough of the backends have stayed
// the same.
func (p *Peer) TrustsWitnesses() bool {
	then, now := p.witnessed.Load(), p.Layout()
	if then == nil || then.Regrouped != now.Regrouped || !KeepsWitnesses(now) {
		return false
	}
	kept := 0
	for i := 0; i < len(then.Backends) && kept < minWitnessBackends; i++ {
		if hasStayed(then.Layout, now.Layout, &then.Backends[i]) {
			kept++
		}
	}
	return kept == minWitnessBackends
}

// hasStayed reports whether backend b was in every layout between the two given layouts. Its ID alone does not prove
// that, because healing takes a backend back under its former ID. Such a return leaves a vacancy or a new disk
// generation.
func hasStayed(then, now *layout.Layout, b *layout.Backend) bool {
	if !slices.ContainsFunc(now.Backends, func(o layout.Backend) bool { return o.ID == b.ID && o.Birth == b.Birth }) {
		return false
	}
	was, is := then.VacancyOf(b.ID), now.VacancyOf(b.ID)
	return is == nil || is.State == layout.Draining || was != nil && was.State == is.State && was.Failures == is.Failures
}

// StoreWitness stores a transaction of a witness on a quorum. The access argument says whether a full disk may use its
// reserve.
func (p *Peer) StoreWitness(ctx context.Context, r record.Record, access wire.Access) error {
	write := func(newWrite func(quorum.Config, record.Record) *quorum.Write) error {
		cfg, err := p.Config(r.Name.Bucket, r.ID, foci.Quorum, p.Now()+witnessTimeout)
		if err != nil {
			return err
		}
		cfg.Access = access
		w := newWrite(cfg, r)
		p.RunAndWait(ctx, w, Op{ID: r.ID, Scope: wire.ObjectScope(r.Name), Bucket: r.Name.Bucket, Class: foci.Reg, Deadline: cfg.Deadline})
		_, err = w.Result()
		return err
	}
	err := write(quorum.NewBackdated)
	if errors.Is(err, foci.ClockAhead) && r.Op == record.OpPut { // If one owner is down, ClockAhead appears only among the error's causes.
		// The version is in the future, and the record's replicas may be the only nodes with evidence that it is valid.
		// The record must stay writable, so the witness gets a new version instead. That version matches no replica's
		// record, so the witness confirms no replica.
		return write(quorum.NewWrite)
	}
	return err
}
