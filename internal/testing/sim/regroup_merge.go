package sim

import (
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/erasure"
	"github.com/foci-store/foci/internal/core/regroup"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/version"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// inTurn calls f for one item after another, and finally calls done. Each call of f continues the sequence by calling
// the function named next.
func inTurn[T any](items []T, f func(item T, next func()), done func()) {
	if len(items) == 0 {
		done()
		return
	}
	f(items[0], func() { inTurn(items[1:], f, done) })
}

// pullRecords pulls the source's watermark and the logs that differ. Production finds these logs by comparing digests.
func (t *regroupTask) pullRecords() {
	var watermark foci.Version
	var differing []foci.ID
	t.askSource(func(source *store) {
		watermark = source.watermark[t.tokenRange].Version
		for _, key := range t.keysOf(t.tokenRange) {
			if id := objectID(key); slices.ContainsFunc(source.log(id).From(foci.Version{}), func(r record.Record) bool { return !t.disk.holds(&r) }) {
				differing = append(differing, id)
			}
		}
	}, func() {
		if w := &t.disk.watermark[t.tokenRange]; w.Version.Less(watermark) && t.mutant != RegroupWatermarksLeft {
			*w = w.Raise(watermark)
		}
		inTurn(differing, t.pullLog, func() { t.pulled(nil) })
	})
}

// pullLog stores the content of one of the source's objects, and then the object's history.
func (t *regroupTask) pullLog(id foci.ID, then func()) {
	var all, content, history []record.Record
	t.askSource(func(source *store) {
		all = source.from(id, foci.Version{})
		base := len(all) - len(source.log(id).From(source.replicaState(id).Base))
		if history, content = all[:base], all[base:]; t.mutant == RegroupHistoryLeft {
			history = nil
		}
	}, func() {
		store := t.while(func() { t.storeAll(content, func() { t.storeAll(history, then) }) })
		t.forPull(all, t.start.groupOf(t.source.at, t.tokenRange), t.group, store)
	})
}

// storeAll makes pulled records durable. A backend that is in quorum first offers each record as an ordinary repair.
func (t *regroupTask) storeAll(records []record.Record, then func()) {
	if t.start.coding.scheme.StaysComplete(t.group) && t.serves(t.tokenRange) {
		for i := range records {
			erasure.MarkUnwritten(&records[i])
		}
	}
	if t.start.regroup.Stage != regroup.Merge || t.mutant == MergeIgnoresPromises {
		t.storeInherited(records, then)
		return
	}
	if t.endIfSealed() {
		return
	}
	var refused []record.Record
	idle := len(t.disk.unsynced) == 0
	for _, r := range records {
		if t.disk.has(&r) {
			continue
		}
		m := &wire.Store{Target: wire.Target{Epoch: t.epoch}, Repair: true, Watermark: t.disk.watermark[t.tokenRange], Record: r}
		t.disk.put(m, version.Evidence{Held: r.Version.Time}, t.versioningOf(r.Name), t.wall(), func(_ bool, err error) {
			if err != nil {
				refused = append(refused, r)
			}
		})
	}
	if idle && len(t.disk.unsynced) > 0 {
		t.scheduleSync()
	}
	t.synced(func() {
		inTurn(refused, t.prepareOverride, func() { t.storeInherited(refused, then) })
	})
}

// storeInherited makes records durable regardless of the backend's promises.
func (t *regroupTask) storeInherited(records []record.Record, then func()) {
	if t.endIfSealed() {
		return
	}
	for _, r := range records {
		t.writePulled(r)
	}
	t.synced(then)
}

// endIfSealed ends the pull if the backend's log refuses records of the node's epoch, and reports whether it did.
func (t *regroupTask) endIfSealed() bool {
	sealed := t.epoch < t.layouts[t.disk.logged].changedAt[t.tokenRange][0]
	if sealed {
		t.pulled(t.stale(t.disk.logged))
	}
	return sealed
}

// prepareOverride makes it safe to store a record that the backend has refused.
func (t *regroupTask) prepareOverride(r record.Record, then func()) {
	isContent := !r.Version.Less(t.disk.replicaState(r.ID).Base)
	distrust := func() {
		note, err := t.disk.promises.Distrust(r.ID, r.Version, isContent, t.wall())
		if err != nil {
			t.pulled(err)
			return
		}
		t.Regroup.Distrusted++
		t.writePromiseNote(note)
		t.synced(then)
	}
	switch {
	case t.disk.holds(&r):
		then()
	case isContent:
		t.ifAcknowledged(&r, then, distrust)
	default:
		distrust()
	}
}

// ifAcknowledged calls the yes function if a quorum of the bucket's sources acknowledges a record, and the no function
// otherwise.
func (t *regroupTask) ifAcknowledged(r *record.Record, yes, no func()) {
	missing := foci.Quorum.Need(len(t.start.sources()))
	inTurn(t.start.sources(), func(g foci.Group, next func()) {
		owner := t.nodes[t.start.owners[t.tokenRange][g]]
		t.call(owner, func(e foci.Epoch) error {
			err := owner.refusal(&wire.Target{Epoch: e, Group: g}, r.ID)
			if err == nil && g != t.group && owner.disk.have(&wire.Have{ID: r.ID, Version: r.Version, Hash: r.Hash, Shard: r.Shard}) == wire.HaveStored {
				missing--
			}
			return err
		}, func(error) { next() })
	}, func() {
		if missing > 0 {
			no()
			return
		}
		t.Regroup.Proven++
		yes()
	})
}
