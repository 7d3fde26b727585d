package chunkgc

import (
	"context"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/store"
)

// freeStrays frees a backend's chunks whose bucket does not use the backend's group. The upload of
// such chunks began before the bucket got its groups, so no object can reference them, and no other
// collector would free them.
func (c *Collector) freeStrays(ctx context.Context, lb *layout.Backend, b *store.Backend, heads []record.Record) {
	l := c.cfg.Host.Layout()
	for i := range heads {
		r := &heads[i]
		if r.Op != record.OpChunk || l == nil || slices.Contains(l.GroupsOf(r.Name.Bucket), lb.Group) {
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

// emptied returns an empty record that supersedes chunk.
func emptied(chunk *record.Record) record.Record {
	empty := record.Record{Entry: record.Entry{Op: record.OpChunk, Version: chunk.Version}, ID: chunk.ID, Name: chunk.Name, Meta: chunk.Meta}
	empty.Version.Time++
	empty.Seal()
	return empty
}
