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

// tombstone is an item of a [wire.Removed] request, such as a deleted object of which only the tombstone remains on this replica.
type tombstone struct {
	wire.Tombstone
	name foci.Name

	upload foci.UploadID // upload is set for an emptied chunk, whose name is that of the upload's origin.
	base   foci.Version  // base is set for a lock record, whose own name is in the field name.
}

func (t *tombstone) object() foci.ID { return t.Object }
func (t *tombstone) bucket() string  { return t.name.Bucket }

// destroy destroys a tombstone if every group has it, and no group has any other record of the object. A bucket's
// lowest-numbered group does this for all groups. That group destroys its own copy last, so that a failure in another
// group is retried in the next round.
func (c *Collector) destroy(ctx context.Context, own foci.Group, manifests []record.Record) {
	l := c.cfg.Host.Layout()
	if l == nil {
		return
	}
	var all []*tombstone
	for i := range manifests {
		if r := &manifests[i]; r.Op.IsTombstone() && isLeadGroup(l, own, r.Name.Bucket) && !l.IsMoving(r.ID.Prefix()) && l.RegroupOf(r.Name.Bucket) == nil {
			all = append(all, &tombstone{Tombstone: wire.Tombstone{Object: r.ID, Version: r.Version}, name: r.Name})
		}
	}
	for some := range slices.Chunk(all, wire.MaxRemoved) {
		some = c.confirmed(ctx, l, some, wire.Removed{})
		c.destroyed.Add(uint64(len(c.confirmed(ctx, l, some, wire.Removed{Destroy: true}))))
	}
}

// confirmed sends a request like q to the owners of the items, and returns the items that all owners confirm.
func (c *Collector) confirmed(ctx context.Context, l *layout.Snapshot, all []*tombstone, q wire.Removed) []*tombstone {
	return agreed(ctx, c, l, slices.Clone(all), func(t wire.Target, items []*tombstone) codec.Message {
		q := q
		q.Target = t
		for _, o := range items {
			q.Objects = append(q.Objects, o.Tombstone)
		}
		return &q
	})
}

// Removed reports which objects have only a tombstone left on b, and destroys those tombstones if
// m.Destroy is set. It reports false for objects in token ranges that are being transferred, and for
// all objects if the requesting collector has a different layout. A backend that takes over an object
// pulls from the old owners one at a time, so the tombstone must stay until the move ends. The same
// applies to a bucket whose groups are changing.
//
// The other kinds of items follow the same rules; see [wire.Leftover]. Destroying such an item raises the watermark to
// a version that the request names, so that version must also be old according to this node's clock.
//
// Removed fails with the errors of [store.Garbage.Destroy].
func (c *Collector) Removed(l *layout.Snapshot, b *store.Backend, m *wire.Removed) (*wire.Verdicts, error) {
	reply := &wire.Verdicts{Epoch: m.Epoch, Yes: make([]bool, len(m.Objects))}
	var items []wire.Tombstone
	var at []int
	for i, o := range m.Objects {
		isRecent := m.Of != wire.Tombstones && o.Version.Time > c.cfg.Now()-int64(max(c.cfg.Age, 0)/margin)
		if m.Epoch == l.Epoch && !isRecent && !l.IsMoving(o.Object.Prefix()) && !mayBeRegrouping(l, b, m.Group, o.Object) {
			items, at = append(items, o), append(at, i)
		}
	}
	yes, err := answerRemoved(b.Garbage(), m, items)
	if err != nil {
		return nil, err
	}
	for k, i := range at {
		reply.Yes[i] = yes[k]
	}
	return reply, nil
}

func answerRemoved(g *store.Garbage, m *wire.Removed, items []wire.Tombstone) ([]bool, error) {
	switch {
	case m.Of == wire.LockedVersions:
		return g.LacksVersions(items, m.Destroy)
	case m.Of == wire.Erasures && m.Destroy:
		return g.DestroyErasures(items)
	case m.Of == wire.Erasures:
		return g.SpentErasures(items)
	}
	yes := make([]bool, len(items))
	var ids []foci.ID
	var versions []foci.Version
	var at []int
	for i, o := range items {
		only, err := g.OnlyTombstone(o.Object, o.Version)
		if err != nil {
			return nil, err
		}
		if yes[i] = only; only {
			ids, versions, at = append(ids, o.Object), append(versions, o.Version), append(at, i)
		}
	}
	if !m.Destroy {
		return yes, nil
	}
	gone, err := g.Destroy(ids, versions)
	if err != nil {
		return nil, err
	}
	for k, i := range at {
		yes[i] = gone[k]
	}
	return yes, nil
}
