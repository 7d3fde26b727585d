package fscopy

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// takeSnapshot takes a temporary snapshot and ends the freeze.
func (s *Copy) takeSnapshot(ctx context.Context) error {
	err := s.call(ctx, "take a snapshot", func(c *mount.Call) error {
		taken, err := c.TakeSnapshot()
		s.Generation, s.snapshot = taken.Generation, taken.Generation
		return err
	})
	if err == nil {
		s.Catalog, err = s.CurrentCatalog(ctx)
	}
	if err != nil {
		return err
	}
	return s.endFreeze(ctx)
}

// selectSnapshot makes the copy show a named snapshot. Like copyFrozen, it reads the sessions before any page.
func (s *Copy) selectSnapshot(ctx context.Context, name string) (err error) {
	if s.Catalog, err = s.CurrentCatalog(ctx); err != nil {
		return err
	}
	named := s.Catalog.Named(name)
	if named == nil {
		return s.noSnapshot()
	}
	s.Generation, s.Time = named.Generation, time.Unix(0, named.Time)
	return s.fetch(ctx, fsformat.SessionPrefix, s.addSession)
}

func (s *Copy) noSnapshot() error {
	return &foci.Error{
		Kind: foci.NotFound, Where: "file system " + s.bucket, Msg: fmt.Sprintf("has no snapshot %.80q", s.options.Snapshot),
		Fix: "list the snapshots with foci fs snapshot ls " + s.bucket,
	}
}

// CurrentCatalog reads the catalog again.
func (s *Copy) CurrentCatalog(ctx context.Context) (catalog fsformat.Catalog, err error) {
	err = s.call(ctx, "read the list of snapshots", func(c *mount.Call) (err error) {
		catalog, err = c.Catalog()
		return err
	})
	return catalog, err
}

// copySnapshot copies the pages of the temporary snapshot while the mounts change the file system. If a page has
// changed since the snapshot, copySnapshot reads the page's saved copy instead. Garbage may be missing from the result.
func (s *Copy) copySnapshot(ctx context.Context, o Options) error {
	prefixes, snapshots := []string{fsformat.CounterKey}, []fsformat.Snapshot{{Generation: s.Generation}}
	if o.Everything {
		prefixes = append(prefixes, fsformat.HeldPrefix)
	}
	if o.Everything || o.Snapshots {
		snapshots = append(snapshots, s.Catalog.Visible()...)
	}
	if err := s.addAll(ctx, prefixes...); err != nil {
		return err
	}
	if err := s.fetch(ctx, fsformat.PagePrefix, s.addPage); err != nil {
		return err
	}
	err := s.reads().fetchKeys(ctx, s.session, s.bucket, s.savedKeys(snapshots), func(o Object) error {
		if o.Err != nil {
			return nil // An unreadable saved page counts as missing, and affects only the snapshots that need it.
		}
		return s.add(o)
	})
	for id, p := range s.headers {
		key, existed := p.KeyAt(s.Generation)
		if saved, found := s.objects[key]; found {
			s.objects[id.Key()] = saved
		} else if existed {
			s.Damaged[id.Key()] = foci.Errorf(foci.Corrupt, "the saved page %s is missing or unreadable", key)
		}
	}
	return err
}

// addPage records the history of a stored page, and copies the page unless it has changed since the snapshot.
func (s *Copy) addPage(o Object) error {
	id, ok := fsformat.ParsePageKey(o.Key)
	if p, err := fsformat.DecodePage(id, o.Data); ok && err == nil {
		p.Rows, s.headers[id] = nil, &p
		if err := s.spend(spanMemory * len(p.Saved)); err != nil || p.Generation > s.Generation {
			return err
		}
	}
	return s.add(o)
}

// savedKeys yields the keys of the saved pages that a set of snapshots needs.
func (s *Copy) savedKeys(snapshots []fsformat.Snapshot) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		for id, p := range s.headers {
			for _, span := range p.Saved {
				needed := slices.ContainsFunc(snapshots, func(s fsformat.Snapshot) bool { return span.Contains(s.Generation) })
				if needed && !yield(id.SavedKey(span), nil) {
					return
				}
			}
		}
	}
}

// KeyAt is like [fsformat.Page.KeyAt] for a snapshot in s.Catalog. It also returns false if the page is missing or damaged.
func (s *Copy) KeyAt(id fsformat.PageID, snapshot fsformat.Generation) (string, bool) {
	if p := s.headers[id]; p != nil {
		return p.KeyAt(snapshot)
	}
	return "", false
}

// releaseSnapshot removes the temporary snapshot. A removed snapshot never returns. If the snapshot still exists at
// this point, it has therefore protected all earlier reads.
func (s *Copy) releaseSnapshot(ctx context.Context) error {
	catalog, err := s.CurrentCatalog(ctx)
	if err != nil {
		return err
	}
	s.latest = catalog
	switch exists := catalog.Find(s.Generation) != nil; {
	case s.options.Snapshot != "" && exists:
		return nil // A named snapshot outlasts the copy.
	case s.options.Snapshot != "":
		return s.noSnapshot()
	case !exists:
		return &foci.Error{
			Kind: foci.Busy, Msg: "the temporary snapshot expired, because this process could not renew its lease for " + s.Super.TTL.String(),
			Fix: "run the command again",
		}
	}
	if err := s.removeSnapshot(ctx); err != nil {
		return err
	}
	_ = s.call(ctx, "free the snapshot", (*mount.Call).FreeSnapshots) // The mounts free any objects that this call leaves behind.
	return nil
}
