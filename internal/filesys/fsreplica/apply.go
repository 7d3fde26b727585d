package fsreplica

import (
	"context"
	"math"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/filesys/fsadmin"
	"github.com/foci-store/foci/internal/filesys/volume"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// maxSwaps limits the attempts of a compare-and-set that races with another process.
const maxSwaps = 8

// apply makes a commit visible. It does nothing if the commit is nil or has already been applied.
func (r *Replica) apply(ctx context.Context, c *commit, report func(string)) error {
	if c == nil {
		return nil
	}
	g := c.Snapshot.Generation
	catalog, version, err := r.catalog(ctx)
	if err != nil || catalog.Generation > g {
		return err
	}
	err = each(ctx, r.list(ctx, stagedKey(g, "")), func(ctx context.Context, item client.Item) error {
		report("applying snapshot " + c.Snapshot.Name)
		key := unstaged(item.Key)
		if id, ok := fsformat.ParsePageKey(key); ok {
			return r.applyPage(ctx, &catalog, g, id, item.Meta)
		}
		list, err := r.get(ctx, item.Key)
		if err != nil {
			return err
		}
		return r.put(ctx, r.meta, key, list.Data, client.PutOptions{})
	})
	if err == nil {
		o := client.PutOptions{IfAbsent: true, Meta: volume.NewOrigin()}
		err = foci.Except(r.put(ctx, r.meta, fsformat.SuperKey, c.Super, o), foci.PreconditionFailed)
	}
	if err == nil {
		next := fsformat.Catalog{Generation: g + 1, Edits: catalog.Edits + 1, Snapshots: kept(append(catalog.Snapshots, c.Snapshot), c.RecentOnly)}
		err = r.put(ctx, r.meta, fsformat.CatalogKey, next.Encode(), client.PutOptions{IfAbsent: version.IsZero(), IfVersion: version})
	}
	if err != nil { // Another process may have applied the commit, and removed the staged objects.
		if now, _, _ := r.catalog(ctx); now.Generation > g {
			return nil
		}
	}
	return err
}

// applyPage replaces a page by its staged copy of generation g, which has the given metadata.
func (r *Replica) applyPage(ctx context.Context, c *fsformat.Catalog, g fsformat.Generation, id fsformat.PageID, meta []byte) error {
	staged, err := r.page(ctx, id, stagedKey(g, id.Key()))
	if err != nil {
		return err
	}
	for range maxSwaps {
		old, err := r.page(ctx, id, id.Key())
		if foci.Except(err, foci.NotFound) != nil || old.Generation >= g {
			return err
		}
		next, exists := fsformat.Page{ID: id, Rows: staged.Rows, History: fsformat.History{Generation: g}}, err == nil
		needed := fsformat.Span{From: g, To: g}
		if exists {
			span := fsformat.Span{From: old.Generation, To: g}
			saved := fsformat.Page{ID: id, Rows: old.Rows, History: fsformat.History{Generation: span.From}}
			if err := r.put(ctx, r.meta, id.SavedKey(span), saved.Encode(), client.PutOptions{Encryption: client.Encryption{Key: old.object.SealedWith}}); err != nil {
				return err
			}
			next.Saved = append(slices.DeleteFunc(old.Saved, func(s fsformat.Span) bool { return !c.Needs(s) }), span)
			needed.From = next.Saved[0].From
		}
		if _, vacant := vacancy(meta); vacant {
			meta = vacantMeta(needed)
		}
		err = r.put(ctx, r.meta, id.Key(), next.Encode(), client.PutOptions{
			Meta: client.Meta(meta), IfAbsent: !exists, IfVersion: old.object.Version, Encryption: client.Encryption{Key: staged.object.SealedWith},
		})
		if !is(foci.PreconditionFailed, err) {
			return err
		}
	}
	return errOvertaken
}

// namePrefix begins the names of a replica's snapshots.
const namePrefix = "mirror-"

const (
	// MaxKept is the number of snapshots that a replica can hold. It leaves room for the snapshots that users take
	// after a promotion.
	MaxKept = fsformat.MaxSnapshots - 124
	// keptRecent is how many of the newest snapshots are always kept.
	keptRecent = 4
)

// kept returns the snapshots to keep. The argument and the result are sorted by generation. If recentOnly is set, the
// result has only the newest snapshots. Otherwise the function drops a snapshot only if the catalog is full, and never
// drops the oldest. It chooses the snapshot whose removal leaves the smallest time gap relative to that snapshot's age.
func kept(snapshots []fsformat.Snapshot, recentOnly bool) []fsformat.Snapshot {
	if recentOnly {
		return snapshots[max(0, len(snapshots)-keptRecent):]
	}
	for len(snapshots) > MaxKept {
		now, drop, smallest := snapshots[len(snapshots)-1].Time, 1, math.Inf(1)
		for i := 1; i < len(snapshots)-keptRecent; i++ {
			gap, age := snapshots[i+1].Time-snapshots[i-1].Time, now-snapshots[i].Time
			if share := float64(gap) / float64(max(age, 1)); share < smallest {
				drop, smallest = i, share
			}
		}
		snapshots = slices.Concat(snapshots[:drop], snapshots[drop+1:])
	}
	return snapshots
}

// free deletes the staged objects of finished rounds, and the objects that only removed snapshots need. The vacant
// pages come from an earlier listing.
func (r *Replica) free(ctx context.Context, vacant []client.Item, report func(string)) error {
	catalog, _, err := r.catalog(ctx)
	if err != nil {
		return err
	}
	remove := func(ctx context.Context, key string) error {
		report("freeing the space of old snapshots")
		return r.remove(ctx, key)
	}
	steps := []struct {
		prefix string
		free   func(context.Context, string) error
	}{
		{stagedPrefix, remove},
		{fsformat.SavedPrefix, remove},
		{fsformat.HeldPrefix, func(ctx context.Context, key string) error { return r.release(ctx, &catalog, key, remove) }},
	}
	for _, step := range steps {
		if err := each(ctx, r.unneeded(ctx, &catalog, step.prefix), step.free); err != nil {
			return err
		}
	}
	return each(ctx, all(vacant), func(ctx context.Context, item client.Item) error {
		if span, _ := vacancy(item.Meta); catalog.Needs(span) {
			return nil
		}
		report("freeing the space of old snapshots")
		_, err := r.meta.Delete(ctx, r.name(item.Key), client.Condition{IfVersion: item.Version})
		return foci.Except(err, foci.PreconditionFailed)
	})
}

// unneeded yields the keys with a prefix that neither a snapshot nor an unfinished round needs.
func (r *Replica) unneeded(ctx context.Context, c *fsformat.Catalog, prefix string) func(yield func(string, error) bool) {
	return func(yield func(string, error) bool) {
		err := fsadmin.ListSkipping(ctx, r.meta, r.bucket, prefix, func(item client.Item) (skipTo string, more bool) {
			if prefix == stagedPrefix {
				return "", item.Key < stagedKey(c.Generation, "") && yield(item.Key, nil)
			}
			span, ok := fsformat.ParseSpanKey(prefix, item.Key)
			if ok && c.Needs(span) {
				return span.KeyPrefix(prefix) + "~", true
			}
			return "", !ok || yield(item.Key, nil)
		})
		if err != nil {
			yield("", err)
		}
	}
}

// release processes the held list of a removed snapshot, as a mount would. If an earlier snapshot may need a block, the
// block moves to a held list of that earlier snapshot.
func (r *Replica) release(ctx context.Context, c *fsformat.Catalog, key string, remove func(context.Context, string) error) error {
	o, err := r.get(ctx, key)
	if err != nil {
		return foci.Except(err, foci.NotFound)
	}
	list, err := fsformat.DecodeTrash(o.Data)
	if err != nil || len(list.Pages)+len(list.Inodes) > 0 || list.Generation >= c.Generation {
		return err // The list belongs to a promotion, a mount or a commit that is still being applied.
	}
	holders, held := c.Before(list.Generation), fsformat.Trash{Generation: list.Generation}
	var unused []string
	for _, b := range list.Blocks {
		if slices.ContainsFunc(holders, func(s fsformat.Snapshot) bool { return s.Follows(b) }) {
			held.Blocks = append(held.Blocks, b)
		} else {
			unused = append(unused, b.Key())
		}
	}
	if held.Len() > 0 {
		next, data := heldList(c, held)
		err = r.put(ctx, r.meta, next, data, client.PutOptions{})
	}
	if err == nil {
		err = each(ctx, all(unused), remove)
	}
	if err != nil {
		return err
	}
	return remove(ctx, key)
}
