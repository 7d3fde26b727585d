package importer

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
)

// maxVersions is the largest number of versions of one key that an import handles. It bounds the memory, because
// a key's versions are listed newest first and copied oldest first.
const maxVersions = 500_000

var errTooManyVersions = fmt.Errorf("the key has more than %d versions; delete old versions, and run the command again", maxVersions)

// group is a key with its versions, in the order of a listing.
type group[T any] struct {
	key      string
	versions []T // versions is cut off after maxVersions+1 elements.
}

// keyed is one version in a listing.
type keyed[T any] struct {
	key     string
	version T
}

// grouped collects the consecutive versions of each key. After an error, it yields no incomplete group.
func grouped[T any](listing iter.Seq2[keyed[T], error]) iter.Seq2[group[T], error] {
	return func(yield func(group[T], error) bool) {
		var g group[T]
		for v, err := range listing {
			if err != nil {
				yield(group[T]{}, err)
				return
			}
			if len(g.versions) > 0 && v.key != g.key {
				if !yield(g, nil) {
					return
				}
				g = group[T]{}
			}
			if g.key = v.key; len(g.versions) <= maxVersions {
				g.versions = append(g.versions, v.version)
			}
		}
		if len(g.versions) > 0 {
			yield(g, nil)
		}
	}
}

// listHeld lists the bucket in Foci.
func (b *bucket) listHeld(ctx context.Context) iter.Seq2[keyed[held], error] {
	return func(yield func(keyed[held], error) bool) {
		if b.versioned {
			for v, err := range b.session.ListVersions(ctx, b.to, client.ListVersionsOptions{Prefix: b.Prefix}) {
				if !yield(keyed[held]{v.Key, b.origin.heldVersion(b.to, &v)}, err) {
					return
				}
			}
			return
		}
		for item, err := range b.session.List(ctx, b.to, client.ListOptions{Prefix: b.Prefix, Meta: true, Removed: true}) {
			if !yield(keyed[held]{item.Key, b.origin.heldObject(b.to, &item)}, err) {
				return
			}
		}
	}
}

// readHeld returns the versions of one key in Foci, newest first.
func (b *bucket) readHeld(ctx context.Context, key string) (all []held, err error) {
	if !b.versioned {
		h, err := b.readItem(ctx, key)
		if h == nil {
			return nil, err
		}
		return []held{*h}, nil
	}
	for v, err := range b.session.Versions(ctx, foci.Name{Bucket: b.to, Key: key}) {
		if err != nil {
			return nil, err
		}
		if all = append(all, b.origin.heldVersion(b.to, &v)); len(all) > maxVersions {
			break
		}
	}
	return all, nil
}

// readItem returns the current object or the tombstone of a key in Foci, or nil.
func (b *bucket) readItem(ctx context.Context, key string) (*held, error) {
	for item, err := range b.session.List(ctx, b.to, client.ListOptions{Prefix: key, Meta: true, Removed: true, Limit: 1}) {
		if err != nil || item.Key != key {
			return nil, err
		}
		h := b.origin.heldObject(b.to, &item)
		return &h, nil
	}
	return nil, nil
}

// walk joins the two listings, and syncs each key. If a listing fails, the remaining keys stay as they are.
func (b *bucket) walk(ctx context.Context) (err error) {
	if b.ledger, err = b.openLedger(ctx); err != nil {
		return err
	}
	var workers errgroup.Group
	workers.SetLimit(b.Parallel)
	memory, began := semaphore.NewWeighted(2*(maxVersions+1)), time.Now()
	start := func(k *keySync) (err error) {
		if k.earlier, err = b.ledger.about(ctx, k.key); err != nil {
			return err
		}
		weight := int64(len(k.listed) + len(k.have))
		if err := memory.Acquire(ctx, weight); err != nil {
			return err
		}
		k.bucket, k.readAt = b, began
		workers.Go(func() error {
			defer memory.Release(weight)
			k.sync(ctx)
			return nil
		})
		return nil
	}
	listed := grouped(b.source.list(ctx, b.from, listing{prefix: b.Prefix, versions: b.sourceVersioned}))
	err = b.joinWithHidden(ctx, start, func(start func(*keySync) error) error { return join(listed, grouped(b.listHeld(ctx)), start) })
	_ = workers.Wait() // The workers report their errors as findings.
	b.reportSigns()
	return cmp.Or(err, b.ledger.flush(ctx))
}

// join calls start for each key of the source, and for each other key that has a copy in Foci. It does not rely on
// the order of the source's listing: for a key that is out of order, both stores are asked again.
func join(source iter.Seq2[group[entry], error], inFoci iter.Seq2[group[held], error], start func(*keySync) error) error {
	pull, stop := iter.Pull2(inFoci)
	defer stop()
	next, listErr, more := pull()
	// passOver handles the keys in Foci for which the condition holds.
	passOver := func(condition func(key string) bool) error {
		for ; more && listErr == nil && condition(next.key); next, listErr, more = pull() {
			if slices.ContainsFunc(next.versions, func(h held) bool { return h.ours }) {
				if err := start(&keySync{key: next.key, have: next.versions}); err != nil {
					return err
				}
			}
		}
		return listErr
	}
	highest := ""
	for g, err := range source {
		if err != nil {
			return fmt.Errorf("cannot list the bucket after the key %q, so run the command again to resume: %w", foci.Clip(highest), err)
		}
		if err := passOver(func(key string) bool { return key < g.key }); err != nil {
			return err
		}
		k := &keySync{key: g.key, listed: g.versions, stale: g.key <= highest}
		if highest = max(highest, g.key); more && next.key == g.key {
			k.have = next.versions
			next, listErr, more = pull()
		}
		if err := start(k); err != nil {
			return err
		}
	}
	return passOver(func(string) bool { return true })
}
