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

// freeStrays frees the stray chunks of a backend. A chunk is stray if its bucket does not use the backend's group. The
// upload of such chunks began before the bucket got its groups, so no object can reference them, and no other collector
// would free them.
//
// A change of groups also leaves chunks in such a group, but those chunks are in use. Freeing a chunk writes an empty
// record. If the group later joined the bucket, that empty record would replace the chunk in all groups. freeStrays
// therefore runs only after the backend's sweep has dropped the chunks that such a change left behind. The swept
// argument is the epoch of the backend's last sweep, and must be read before the chunks are listed.
func (c *Collector) freeStrays(ctx context.Context, lb *layout.Backend, b *store.Backend, swept foci.Epoch, manifests []record.Record) {
	l := c.cfg.Host.Layout()
	if l == nil || swept < l.Regrouped {
		return
	}
	for i := range manifests {
		r := &manifests[i]
		if !isStray(l, lb.Group, r) || !b.Garbage().IsCurrentChunk(r) {
			continue
		}
		stored := make(chan error, 1)
		b.Put(&wire.Store{Target: wire.Target{Epoch: l.Epoch, Group: lb.Group}, Record: emptied(r)}, func(_ bool, err error) { stored <- err })
		select {
		case err := <-stored:
			if err != nil {
				c.cfg.Log.Debug("cannot yet free a chunk in a group that its bucket has stopped using", "object", r.Name, "err", err)
				if foci.KindOf(err) != foci.BelowWatermark {
					return // the remaining chunks would fail too
				}
				continue
			}
			c.freed.Add(1)
		case <-ctx.Done():
			return
		}
	}
}

// isStray reports whether a record in group g is a chunk from before its bucket was created on other groups.
func isStray(l *layout.Snapshot, g foci.Group, r *record.Record) bool {
	var m record.ChunkMeta
	bucket := r.Name.Bucket
	return r.Op == record.OpChunk && l.RegroupOf(bucket) == nil && !slices.Contains(l.GroupsOf(bucket), g) &&
		codec.Unmarshal(r.Meta, &m) == nil && !l.HasUpload(bucket, m.Upload)
}

// emptied returns an empty record that supersedes chunk.
func emptied(chunk *record.Record) record.Record {
	empty := record.Record{Entry: record.Entry{Op: record.OpChunk, Version: chunk.Version}, ID: chunk.ID, Name: chunk.Name, Meta: chunk.Meta}
	empty.Version.Time++
	empty.Seal()
	return empty
}
