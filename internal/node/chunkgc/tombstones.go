package chunkgc

import (
	"context"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/store"
)

// tombstone is a deleted object of which only the tombstone remains on this replica.
type tombstone struct {
	wire.Tombstone
	name foci.Name
}

func (t *tombstone) object() foci.ID { return t.Object }
func (t *tombstone) bucket() string  { return t.name.Bucket }

// destroy destroys the tombstones that every group has, if no group has any other record of the
// object. A bucket's lowest-numbered group does this for all groups. It destroys its own copy last,
// so that a failure in another group is retried in the next round.
func (c *Collector) destroy(ctx context.Context, own foci.Group, heads []record.Record) {
	l := c.cfg.Host.Layout()
	if l == nil {
		return
	}
	var all []*tombstone
	for i := range heads {
		if r := &heads[i]; r.Op.IsTombstone() && isLeadGroup(l, own, r.Name.Bucket) && !l.IsMoving(r.ID.Prefix()) && l.RegroupOf(r.Name.Bucket) == nil {
			all = append(all, &tombstone{wire.Tombstone{Object: r.ID, Version: r.Version}, r.Name})
		}
	}
	for some := range slices.Chunk(all, wire.MaxRemoved) {
		for _, destroy := range []bool{false, true} {
			some = agreed(ctx, c, l, some, func(t wire.Target, items []*tombstone) codec.Message {
				q := &wire.Removed{Target: t, Destroy: destroy}
				for _, o := range items {
					q.Objects = append(q.Objects, o.Tombstone)
				}
				return q
			})
		}
		c.destroyed.Add(uint64(len(some)))
	}
}

// Removed reports which objects have only a tombstone left on b, and destroys those tombstones if
// m.Destroy is set. It reports false for objects in token ranges that are being transferred, and for
// all objects if the requesting collector has a different layout. A backend that takes over an object
// pulls from the old owners one at a time, so the tombstone must stay until the move ends. The same
// applies to a bucket whose groups are changing.
//
// It fails with the errors of [store.Garbage.Destroy].
func (c *Collector) Removed(l *layout.Snapshot, b *store.Backend, m *wire.Removed) (*wire.Verdicts, error) {
	reply := &wire.Verdicts{Epoch: m.Epoch, Yes: make([]bool, len(m.Objects))}
	var ids []foci.ID
	var versions []foci.Version
	var at []int
	for i := range m.Objects {
		o := &m.Objects[i]
		if m.Epoch != l.Epoch || l.IsMoving(o.Object.Prefix()) || mayBeRegrouping(l, b, m.Group, o.Object) {
			continue
		}
		only, err := b.Garbage().OnlyTombstone(o.Object, o.Version)
		if err != nil {
			return nil, err
		}
		if reply.Yes[i] = only; only {
			ids, versions, at = append(ids, o.Object), append(versions, o.Version), append(at, i)
		}
	}
	if !m.Destroy || len(ids) == 0 {
		return reply, nil
	}
	gone, err := b.Garbage().Destroy(ids, versions)
	if err != nil {
		return nil, err
	}
	for k, i := range at {
		reply.Yes[i] = gone[k]
	}
	return reply, nil
}
