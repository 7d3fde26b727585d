package store

import (
	"fmt"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/hints"
	"github.com/foci-store/foci/internal/testing/storetest"
)

// crashHistory is what a workload has sent and what was acknowledged, in order.
type crashHistory struct {
	sent      []record.Record
	acked     []bool // parallel to sent
	watermark record.Watermark
	epoch     foci.Epoch // highest acknowledged
	asked     foci.Epoch // highest asked for
	raise     int        // watermarks asked for
	hints     map[hints.Hint][]hintChange
	versions  int         // earlier bases of an object that must be kept
	end       wire.LogPos // that the log had reached
}

// hintChange is a hint that is kept, or dropped. Those of one hint are in the order of
// the log.
type hintChange struct{ keep, acked bool }

func (h *crashHistory) clone() *crashHistory {
	c := *h
	c.acked = slices.Clone(h.acked)
	c.hints = make(map[hints.Hint][]hintChange, len(h.hints))
	for k, changes := range h.hints {
		c.hints[k] = slices.Clone(changes)
	}
	return &c
}

// kept fails unless everything acknowledged is there, byte for byte, and
// everything else that was sent is there whole or not at all.
func (h *crashHistory) kept(b *Backend) error {
	if began := began(b); began.Before(h.end) {
		return fmt.Errorf("the log ends at %+v, it had reached %+v: its backend would be taken for an older copy", began, h.end)
	}
	m := storetest.NewModel()
	for i := range h.sent {
		r := &h.sent[i]
		state, err := b.Have(r.ID, r.Version, r.Hash, record.Shard{})
		if err != nil {
			return err
		}
		gone, err := h.mayBeGone(b, r)
		if err != nil {
			return err
		}
		if state != wire.HaveStored && h.acked[i] && !gone {
			return fmt.Errorf("acknowledged %v %v of %q is lost: have says %v", r.Op, r.Version, r.Name.Key, state)
		}
		if state == wire.HaveStored {
			if _, err := m.Add(*r); err != nil {
				return err
			}
		}
	}
	// Every object of the workload lies in the range of the one watermark.
	watermark := b.Watermark(foci.ID{})
	if watermark.Drops < h.watermark.Drops || watermark.Drops > uint64(h.raise) || watermark.Version.Less(h.watermark.Version) {
		return fmt.Errorf("watermark %v, promised %v, %d were asked for", watermark, h.watermark, h.raise)
	}
	if e := b.Epoch(); e < h.epoch || e > h.asked {
		return fmt.Errorf("epoch %d, promised %d, asked for %d", e, h.epoch, h.asked)
	}
	if err := h.keptHints(b); err != nil {
		return err
	}
	return storetest.Compare(withoutWatermark{b}, m)
}

// mayBeGone reports whether a record is history that need not be kept any more.
func (h *crashHistory) mayBeGone(b *Backend, r *record.Record) (bool, error) {
	replicaState, _, err := b.Query(r.ID, 0)
	if err != nil || !r.Version.Less(replicaState.Base) || r.Op.Voids() {
		return false, err
	}
	newer := 0
	for i := range h.sent {
		s := &h.sent[i]
		if s.ID == r.ID && s.Op.IsBase() && r.Version.Less(s.Version) && !replicaState.Base.Less(s.Version) {
			newer++
		}
	}
	return newer > h.versions || r.Op == record.OpChunk, nil
}

// keptHints fails unless each hint is as its last acknowledged change, or a later one,
// has left it.
func (h *crashHistory) keptHints(b *Backend) error {
	for k, changes := range h.hints {
		row, err := b.reader.Index().Hint(k.Group, &k.ID)
		if err != nil {
			return err
		}
		there, may := row != nil, map[bool]bool{}
		for i := len(changes) - 1; i >= 0; i-- {
			may[changes[i].keep] = true
			if changes[i].acked {
				break
			}
			if i == 0 {
				may[false] = true
			}
		}
		if !may[there] {
			return fmt.Errorf("hint %d %s is kept: %v, after %+v", k.Group, k.ID.Short(), there, changes)
		}
	}
	return nil
}

// withoutWatermark shows votes without watermarks, which the model does not know.
type withoutWatermark struct{ *Backend }

func (f withoutWatermark) Query(id foci.ID, inline uint32) (record.ReplicaState, *record.Record, error) {
	v, r, err := f.Backend.Query(id, inline)
	v.Watermark = record.Watermark{}
	return v, r, err
}

func (f withoutWatermark) Scan(from, to foci.ID, fn func(foci.ID, record.ReplicaState) bool) error {
	return f.Backend.Scan(from, to, func(id foci.ID, v record.ReplicaState) bool {
		v.Watermark = record.Watermark{}
		return fn(id, v)
	})
}

func (f withoutWatermark) List(l *wire.List) (wire.ListReply, error) {
	rep, err := f.Backend.List(l)
	for i := range rep.Keys {
		rep.Keys[i].ReplicaState.Watermark = record.Watermark{}
	}
	return rep, err
}
