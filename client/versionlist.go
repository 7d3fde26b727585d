package client

import (
	"cmp"
	"context"
	"iter"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/listing"
	"github.com/foci-store/foci/internal/core/versioning"
	"github.com/foci-store/foci/internal/protocol/record"
)

// ListVersionsOptions select which versions of a bucket are listed. The zero value selects all.
type ListVersionsOptions struct {
	// Prefix and Delimiter have the same meaning as in [ListOptions].
	Prefix, Delimiter string
	// AfterKey starts the listing after this key, as ListOptions.After does.
	AfterKey string
	// AfterVersion makes the listing begin with the versions of AfterKey that are older than this version. The version
	// itself need not still exist. If it is NullVersion and no record of the null version's position remains, the
	// listing begins with the newest version of AfterKey.
	AfterVersion VersionID
	// Limit is the maximum number of versions and common prefixes. Zero means no limit.
	Limit int
}

// Versions yields the versions and delete markers of an object, newest first, fetching them page by
// page. It yields nothing for an object without versions. If it fails, the last pair has the error.
func (s *Session) Versions(ctx context.Context, n foci.Name) iter.Seq2[ObjectVersion, error] {
	return func(yield func(ObjectVersion, error) bool) {
		k := keyVersions{name: n}
		err := n.Validate()
		if err == nil {
			k.current, err = s.current(ctx, n)
		}
		if err == nil {
			_, err = k.each(ctx, s, func(v ObjectVersion) bool { return yield(v, nil) })
		}
		if err != nil {
			yield(ObjectVersion{}, annotate("list the versions of", n, err))
		}
	}
}

// keyVersions lists the versions of one key.
type keyVersions struct {
	name    foci.Name
	current versioning.Current
	before  foci.Version     // before, if not zero, selects only the versions with a lower ID.
	first   *versioning.Page // first is the first page of noncurrent versions, if it was fetched ahead.
}

// firstVersions is the size of the first page of a key's noncurrent versions. It limits the memory
// for pages that are fetched ahead.
const firstVersions = 64

// each yields the versions, and reports whether yield wants more.
func (k *keyVersions) each(ctx context.Context, s *Session, yield func(ObjectVersion) bool) (more bool, err error) {
	c := &k.current
	if !c.ID.IsZero() && (k.before.IsZero() || c.ID.Less(k.before)) && !yield(s.describeVersion(k.name.Key, &c.Version, true)) {
		return false, nil
	}
	for r := (versioning.Range{Before: k.before, Limit: firstVersions}); c.Header.Older; {
		var page versioning.Page
		if k.first != nil {
			page, k.first = *k.first, nil
		} else if page, err = s.scanVersions(ctx, k.name, r); err != nil {
			return false, err
		}
		for i := range page.Versions {
			if v := &page.Versions[i]; c.IsNoncurrent(v) && !yield(s.describeVersion(k.name.Key, v, false)) {
				return false, nil
			}
		}
		if r = (versioning.Range{Before: page.Next}); r.Before.IsZero() {
			break
		}
	}
	return true, nil
}

// prefetch reads the current version, unless the listed item describes it, and the first page of
// noncurrent versions if there may be any.
func (k *keyVersions) prefetch(ctx context.Context, s *Session, it *listing.Item) (err error) {
	switch state := it.ReplicaState; {
	case !it.Described && !state.Base.IsZero():
		k.current, err = s.current(ctx, k.name)
	case state.BaseOp.IsVersioned():
		e := record.Entry{Op: state.BaseOp, Version: state.Base, Size: state.Size, Encryption: it.Encryption}
		k.current = versioning.Current{State: state, Version: versioning.Version{ID: it.Header.ID, Entry: e, Header: it.Header, Meta: it.Meta, Writer: it.Writer}}
		if it.Alone { // With object lock, every header says that there may be older versions.
			k.first = new(versioning.Page)
			return nil
		}
	default:
		k.current = versioning.Current{State: state, Version: nullVersionOf(&state, it.Meta, it.Writer, it.Encryption)}
		err = s.findAppender(ctx, k.name, &k.current)
	}
	if err != nil || !k.current.Header.Older {
		return err
	}
	page, err := s.scanVersions(ctx, k.name, versioning.Range{Limit: firstVersions})
	k.first = &page
	return err
}

// ListVersions yields the versions and delete markers of a bucket, ordered by key and then newest first. In an
// unversioned bucket, each object is one null version. A key's common prefix is listed even if the key's current
// version is a delete marker. ListVersions fails as [Session.List] does.
func (s *Session) ListVersions(ctx context.Context, bucket string, o ListVersionsOptions) iter.Seq2[ObjectVersion, error] {
	return func(yield func(ObjectVersion, error) bool) {
		count := 0
		emit := func(v ObjectVersion) bool {
			count++
			return yield(v, nil) && count != o.Limit
		}
		l := lister{s: s, ctx: ctx, bucket: bucket}
		more, err := l.resume(&o, emit)
		// The limit of a walk counts keys, not versions. A key that is removed meanwhile yields no version, so another
		// walk may have to follow.
		for after := o.AfterKey; more && err == nil; {
			keys := 0
			walk := listing.Options{Prefix: o.Prefix, Delimiter: o.Delimiter, After: after, Limit: o.Limit, Describe: true, Markers: true}
			err = l.batches(walk, func(items []listing.Item) (_ bool, err error) {
				if len(items) > 0 {
					keys, after = keys+len(items), items[len(items)-1].Key
				}
				more, err = l.versions(items, emit)
				return more, err
			})
			more = more && o.Limit > 0 && keys >= o.Limit
		}
		if err != nil {
			yield(ObjectVersion{}, listError(bucket, err))
		}
	}
}

// resume validates the options and yields the remaining versions of o.AfterKey. If they belong to a
// common prefix, it yields that prefix instead and advances o.AfterKey to it.
func (l *lister) resume(o *ListVersionsOptions, yield func(ObjectVersion) bool) (more bool, err error) {
	after, err := o.AfterVersion.selector()
	if err = cmp.Or(checkListing(l.bucket, o.Prefix), err); err != nil || o.AfterVersion == "" {
		return err == nil, err
	}
	if o.AfterKey == "" {
		return false, foci.Errorf(foci.Invalid, "AfterVersion needs AfterKey")
	}
	k := keyVersions{name: foci.Name{Bucket: l.bucket, Key: o.AfterKey}, before: after.ID}
	group, grouped := listing.CommonPrefix(o.AfterKey, o.Prefix, o.Delimiter)
	if grouped && group == o.AfterKey || !strings.HasPrefix(o.AfterKey, o.Prefix) || k.name.Validate() != nil {
		return true, nil
	}
	if k.current, err = l.s.current(l.ctx, k.name); err != nil {
		return false, err
	}
	if after.Null {
		k.before = k.current.Header.NullID
	}
	if !grouped {
		return k.each(l.ctx, l.s, yield)
	}
	more = true
	_, err = k.each(l.ctx, l.s, func(ObjectVersion) bool { // One remaining version is enough to list the common prefix.
		o.AfterKey, more = group, yield(ObjectVersion{Key: group, Prefix: true})
		return false
	})
	return more && err == nil, err
}

// keyWindow is how many keys of a listing are read at a time.
const keyWindow = 32

// versions yields the versions of listed keys.
func (l *lister) versions(items []listing.Item, yield func(ObjectVersion) bool) (more bool, err error) {
	for window := range slices.Chunk(items, keyWindow) {
		keys := make([]keyVersions, len(window))
		eg, ctx := errgroup.WithContext(l.ctx)
		for i := range window {
			if keys[i].name = (foci.Name{Bucket: l.bucket, Key: window[i].Key}); !window[i].Prefix {
				eg.Go(func() error { return keys[i].prefetch(ctx, l.s, &window[i]) })
			}
		}
		if err := eg.Wait(); err != nil {
			return false, orCanceled(l.ctx, err)
		}
		for i := range window {
			if window[i].Prefix {
				more = yield(ObjectVersion{Key: window[i].Key, Prefix: true})
			} else {
				more, err = keys[i].each(l.ctx, l.s, yield)
			}
			if !more {
				return false, err
			}
		}
	}
	return true, nil
}

// tombstoneAge is the shortest time for which nodes keep the tombstone of a removed key.
const tombstoneAge = 24 * time.Hour

// runAt yields the items that existed at o.At, and an error for each key whose state at that time is no longer stored.
func (l *lister) runAt(o ListOptions, yield func(Item, error) bool) error {
	if err := (&selection{at: o.At}).check(); err != nil {
		return err
	}
	if o.Removed {
		return foci.Errorf(foci.Invalid, "conflicting options: set only one of At and Removed")
	}
	if time.Since(o.At) > tombstoneAge && !l.s.isVersioned(foci.Name{Bucket: l.bucket}) {
		return foci.Errorf(foci.Gone, "the bucket is not versioned, so it can be listed only as of the last 24 hours")
	}
	if l.s.isMigrating(l.bucket) {
		return errMigrating
	}
	count := 0
	walk := listing.Options{Prefix: o.Prefix, Delimiter: o.Delimiter, After: o.After, Removed: true, Describe: o.Meta}
	return l.batches(walk, func(items []listing.Item) (bool, error) {
		for window := range slices.Chunk(items, keyWindow) {
			past, errs := make([]Item, len(window)), make([]error, len(window))
			var eg errgroup.Group
			for i := range window {
				eg.Go(func() error {
					past[i], errs[i] = l.itemAt(&window[i], &o)
					return nil
				})
			}
			_ = eg.Wait() // the errors are in errs
			for i, err := range errs {
				switch {
				case err == nil:
					if count++; !yield(past[i], nil) || count == o.Limit {
						return false, nil
					}
				case foci.KindOf(err) == foci.Gone:
					if !yield(Item{Key: window[i].Key, Prefix: window[i].Prefix}, annotate("list", foci.Name{Bucket: l.bucket, Key: window[i].Key}, err)) {
						return false, nil
					}
				case foci.KindOf(err) != foci.NotFound:
					return false, err
				}
			}
		}
		return true, nil
	})
}

// itemAt returns a listed item as it was at o.At. It fails with NotFound if the item did not exist.
func (l *lister) itemAt(it *listing.Item, o *ListOptions) (Item, error) {
	if it.Prefix {
		missing := errNotYet
		for _, err := range l.s.List(l.ctx, l.bucket, ListOptions{Prefix: it.Key, Delimiter: o.Delimiter, At: o.At}) {
			if err == nil || foci.KindOf(err) != foci.Gone {
				return itemOf(it), err
			}
			missing = err
		}
		return Item{}, missing
	}
	if newest(&it.ReplicaState).Time <= nanos(o.At) {
		if !it.ReplicaState.Exists() {
			return Item{}, errNotYet
		}
		if !needsStat(it, o.Meta) {
			return itemOf(it), nil
		}
	}
	info, err := l.s.stat(l.ctx, foci.Name{Bucket: l.bucket, Key: it.Key}, selection{at: o.At})
	return itemOfInfo(&info, o.Meta), err
}
