package fsreplica

import (
	"context"
	"maps"
	"math"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/filesys/volume"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// Promote turns a replica into an ordinary file system with the content of its last complete snapshot, which it
// returns. The replica accepts no further snapshots. Promote needs the rights to read and to write the bucket, and
// does not contact the source. An interrupted call can be repeated.
func (r *Replica) Promote(ctx context.Context) (fsformat.Snapshot, error) {
	s, err := r.endClaims(ctx)
	if err != nil {
		return fsformat.Snapshot{}, err
	}
	quiet := func(string) {}
	for _, step := range []func() error{
		func() error { return r.apply(ctx, s.Commit, quiet) },
		func() error { return r.discardStaged(ctx, &s.Commit.Snapshot) },
		func() error { return r.holdVacant(ctx) },
		func() error { return r.create(ctx, fsformat.TallyKey, s.Commit.Tally) },
		// New session IDs must be higher than the session ID of any block that a sender may have copied.
		func() error { return r.create(ctx, fsformat.CounterKey, fsformat.Counter{Last: s.Sessions}.Encode()) },
		func() error { return r.remove(ctx, volume.ReplicaKey) },
	} {
		if err := step(); err != nil {
			return fsformat.Snapshot{}, &foci.Error{Kind: foci.KindOf(err), Where: "file system " + r.bucket, Msg: "the promotion is unfinished", Err: err, Fix: "run foci fs promote again"}
		}
	}
	return s.Commit.Snapshot, nil
}

// endClaims marks the state, so that no sender can claim or commit.
func (r *Replica) endClaims(ctx context.Context) (s *state, err error) {
	for range maxSwaps {
		switch s, err = r.state(ctx); {
		case err != nil:
			return nil, err
		case s.Commit == nil:
			return nil, &foci.Error{
				Kind: foci.Invalid, Where: "file system " + r.bucket, Msg: "has not received a complete snapshot", Fix: "wait until foci mirror status shows a small lag, or restore a backup",
			}
		}
		s.Promoting = true
		if err = r.save(ctx, s); err != errOvertaken {
			break
		}
	}
	return s, err
}

// discardStaged removes the staged objects, and the blocks that only failed rounds have copied.
func (r *Replica) discardStaged(ctx context.Context, last *fsformat.Snapshot) error {
	blocks, err := r.stagedBlocks(ctx, math.MaxUint32)
	if err == nil {
		err = each(ctx, all(slices.DeleteFunc(blocks, last.Follows)), func(ctx context.Context, b fsformat.BlockID) error { return r.remove(ctx, b.Key()) })
	}
	if err != nil {
		return err
	}
	return each(ctx, r.list(ctx, stagedPrefix), func(ctx context.Context, item client.Item) error { return r.remove(ctx, item.Key) })
}

// holdVacant adds the vacant pages to held lists, so that the mounts delete them with the snapshots that need them.
func (r *Replica) holdVacant(ctx context.Context) error {
	catalog, _, err := r.catalog(ctx)
	if err != nil {
		return err
	}
	vacant := map[fsformat.Generation][]fsformat.PageID{}
	for item, err := range r.list(ctx, fsformat.PagePrefix) {
		if err != nil {
			return err
		}
		id, ok := fsformat.ParsePageKey(item.Key)
		if span, empty := vacancy(item.Meta); ok && empty {
			vacant[span.To] = append(vacant[span.To], id)
		}
	}
	return each(ctx, all(slices.Collect(maps.Keys(vacant))), func(ctx context.Context, g fsformat.Generation) error {
		for pages := range slices.Chunk(vacant[g], heldItems) {
			key, data := heldList(&catalog, fsformat.Trash{Garbage: fsformat.Garbage{Pages: pages}, Generation: g})
			if err := r.put(ctx, r.meta, key, data, client.PutOptions{}); err != nil {
				return err
			}
		}
		return nil
	})
}
