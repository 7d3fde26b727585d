package rebalance

import (
	"context"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/erasure"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// storeLogs stores the pulled logs: first their content, and then their history.
func (m *merger) storeLogs(ctx context.Context, logs [][]*wire.Store) error {
	if err := m.markUnwritten(ctx, slices.Concat(logs...)); err != nil {
		return err
	}
	var content, history []*wire.Store
	for _, log := range logs {
		base := 0
		for i, s := range log {
			if m.bytes.Add(int64(s.Record.Length)); s.Record.Op.IsBase() {
				base = i
			}
		}
		content, history = append(content, log[base:]...), append(history, log[:base]...)
	}
	store := func(ctx context.Context, stores []*wire.Store) error {
		return m.pace.Do(ctx, func() (int64, error) { return 0, m.storeAll(ctx, stores) })
	}
	if m.serving { // storeServing may wait for other nodes, so it cannot hold the device's turn.
		store = m.storeServing
	}
	if err := store(ctx, content); err != nil || len(history) == 0 {
		return err
	}
	return store(ctx, history)
}

// markUnwritten applies [erasure.Scheme.StaysComplete] to pulled records.
func (m *merger) markUnwritten(ctx context.Context, stores []*wire.Store) error {
	stubs := slices.DeleteFunc(stores, func(s *wire.Store) bool {
		return s.Record.Shard.Form != record.FormMissing || !m.layout.SchemeOf(s.Record.Name.Bucket).StaysComplete(m.group)
	})
	for _, s := range stubs {
		// The backend refuses this request if its directory is lost or rolled back.
		q := wire.Inspect{Target: wire.Target{Epoch: m.epoch, Group: m.group, Backend: m.to.ID()}, ID: s.Record.ID, Version: s.Record.Version}
		if _, _, err := ask[wire.Inspected](ctx, m.puller, &q); err != nil {
			return err
		}
		erasure.MarkUnwritten(&s.Record)
	}
	return nil
}

// storeServing stores records on a backend that is in quorum. A compare-and-set may have ruled out any of them,
// so storeServing tries these options in order for each record:
//
//  1. The backend accepts the record as it would accept a delayed write.
//  2. A quorum acknowledges the record, which proves that no compare-and-set has ruled it out.
//  3. The backend first marks the record as distrusted. A reader then confirms the content.
func (m *merger) storeServing(ctx context.Context, stores []*wire.Store) error {
	for _, s := range stores {
		s.Held, s.Inherited = false, false
	}
	var refused []*wire.Store
	for i, err := range m.putAll(ctx, stores) {
		if kind := foci.KindOf(err); err != nil && (kind == foci.Outbid || kind == foci.PreconditionFailed) {
			s := stores[i]
			s.Held, s.Inherited = true, true
			refused, err = append(refused, s), m.prepareOverride(ctx, &s.Record)
		}
		if err != nil {
			return err
		}
	}
	return m.storeAll(ctx, refused)
}

// prepareOverride makes it safe to store a record that the backend has refused.
func (m *merger) prepareOverride(ctx context.Context, r *record.Record) error {
	if holds, err := m.to.Holds(r.ID, r.Version); holds || err != nil {
		return err
	}
	state, err := m.to.ReplicaState(r.ID)
	isContent := !r.Version.Less(state.Base)
	if err != nil || isContent && m.isAcknowledged(ctx, r) {
		return err
	}
	return m.to.Promises().Distrust(r.ID, r.Version, isContent)
}

// isAcknowledged reports whether a quorum of the bucket's sources acknowledges a record.
func (m *merger) isAcknowledged(ctx context.Context, r *record.Record) bool {
	change := m.layout.Regroup
	missing := foci.Quorum.Need(len(change.Sources()))
	for _, g := range change.Sources() {
		owner, node, _ := m.layout.Owner(g, r.ID)
		if missing == 0 || owner == m.to.ID() || !slices.Contains(change.Groups, g) || m.layout.Merging(g, r.ID.Prefix()) || !m.cfg.Host.Linked(node) {
			continue
		}
		q := wire.Have{Target: wire.Target{Epoch: m.epoch, Group: g}, ID: r.ID, Version: r.Version, Hash: r.Hash, Scope: wire.ObjectScope(r.Name), Shard: r.Shard}
		if reply, _, err := ask[wire.HaveReply](ctx, m.puller, &q); err == nil && reply.State == wire.HaveStored {
			missing--
		}
	}
	return missing == 0
}
