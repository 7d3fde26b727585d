package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/zeebo/xxh3"
	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/backup/repo"
)

// Request.Delete removes the target's objects that have no current content in the backup. These steps keep it from deleting
// anything else:
//
//  1. Before the first write, the restore reads all selected records and chunks. It stops at any damage, because a damaged
//     object would look like a missing object.
//  2. It lists the surplus objects with their states, and the user confirms their number. No other object is deleted.
//  3. It restores the objects, and stops if any object fails, because a surplus object may be a renamed copy of the
//     failed object.
//  4. It deletes each surplus object that has not changed since it was listed. In a versioned bucket, it only adds a
//     delete marker.

// surplus is an object of the target that the backup lacks.
type surplus struct {
	Key     string
	Size    int64
	Written foci.Version
	MetaSum uint64
	// Recent reports that the object was written after the restore began.
	Recent bool
}

// deletion is the plan of the deletes.
type deletion struct {
	sorter[surplus]
	began time.Time
}

// requireComplete fails if the backup is known to lack data or to be damaged.
func (p *partial) requireComplete(ctx context.Context) error {
	r := p.from.report()
	if lacks := omissionWarnings(&r); len(lacks) > 0 {
		return p.refuseDelete(errors.New(lacks[0]))
	}
	s, ok := p.from.(*stored)
	if !ok {
		return nil
	}
	all, err := repo.List(ctx, s.store)
	if slices.ContainsFunc(all, func(b repo.Backup) bool { return b.ID == s.m.ID && b.Marked }) {
		return p.refuseDelete(errors.New("the backup is damaged, as foci backups ls shows"))
	}
	return err
}

func (p *partial) refuseDelete(cause error) error {
	return &foci.Error{
		Kind: foci.Invalid, Where: p.dir, Msg: "nothing was changed, because --delete needs a complete and intact backup", Err: foci.Errorf(foci.Invalid, "%v", cause),
		Fix: "choose another backup, or leave out --delete",
	}
}

// planDeletion performs steps 1 and 2.
func (p *partial) planDeletion(ctx context.Context, d *deletion) error {
	saved := &sorter[string]{compare: strings.Compare}
	defer saved.close()
	if err := p.requireComplete(ctx); err != nil {
		return err
	}
	if err := p.verifySelection(ctx, saved); err != nil {
		return err
	}
	if err := p.requireObjectBucket(); err != nil {
		return err
	}
	next, stop := iter.Pull2(saved.sorted())
	defer stop()
	key, failed, more := next()
	var objects, bytes int64
	for item, err := range p.session.List(ctx, p.ToBucket, client.ListOptions{Prefix: p.TargetPrefix(), Meta: true}) {
		for more && failed == nil && key < item.Key {
			key, failed, more = next()
		}
		if err := cmp.Or(err, failed); err != nil {
			return err
		}
		if more && key == item.Key || item.Removed {
			continue
		}
		s := surplus{item.Key, item.Size, item.Written, xxh3.Hash(item.Meta), item.Modified.After(d.began)}
		if err := d.add(s); err != nil {
			return err
		}
		if !s.Recent {
			objects, bytes = objects+1, bytes+item.Size
		}
	}
	if objects == 0 || p.DryRun || p.Confirm == nil {
		return nil
	}
	return p.Confirm(objects, bytes)
}

// TargetPrefix returns the prefix of the keys that the request may write or delete.
func (q *Request) TargetPrefix() string { return cmp.Or(q.ToKey, q.Prefix) }

// verifySelection reads the selected objects completely, and adds the target key of each object with content to the
// keys argument.
func (p *partial) verifySelection(ctx context.Context, keys *sorter[string]) error {
	b := Browse(p.from, p.client, p.Options)
	err := b.eachUnit(ctx, p.Selection, func(ctx context.Context, unit int) error {
		return p.from.objects(ctx, unit, p.Selection, b.unwrap(ctx), b.named(ctx, p.Selection, func(name foci.Name, o savedObject) error {
			s, err := salvage(ctx, o)
			if err != nil {
				return err
			}
			if s.damage != nil {
				return b.tolerate(s.loss())
			}
			h, err := readHistory(ctx, o, p.Selection)
			if all := h.versions(); err != nil || len(all) == 0 || all[len(all)-1].marker {
				return err
			}
			return keys.add(p.target(name).Key)
		}), func() error { return nil })
	})
	if err == nil && len(keys.items)+len(keys.runs) == 0 { // A mistyped name must not empty the target.
		err = b.requireBucket(ctx, p.Selection)
	}
	if r, _ := b.Report(); len(r.Failures) > 0 {
		return p.refuseDelete(errors.New(r.Failures[0]))
	}
	return err
}

// deleteSurplus performs step 4.
func (p *partial) deleteSurplus(ctx context.Context, d *deletion) error {
	if int64(p.failures.total()) > p.conflicts.Load() {
		p.warn("nothing is deleted, because some items are not restored")
		return nil
	}
	eg, deleting := errgroup.WithContext(ctx)
	eg.SetLimit(p.Parallel * objectsAtOnce)
	for s, err := range d.sorted() {
		if err != nil || deleting.Err() != nil {
			return cmp.Or(eg.Wait(), err, context.Cause(ctx))
		}
		eg.Go(func() error {
			n := foci.Name{Bucket: p.ToBucket, Key: s.Key}
			err := p.retry(deleting, n.String, func(int) error { return p.deleteUnchanged(deleting, n, &s, d.began) })
			return p.tolerate(err)
		})
	}
	return eg.Wait()
}

// deleteUnchanged deletes an object unless it has changed since it was listed.
func (p *partial) deleteUnchanged(ctx context.Context, n foci.Name, s *surplus, began time.Time) error {
	if p.DryRun && !s.Recent {
		p.deleted.Add(1)
		return p.preview(Change{ActionDelete, s.Key, s.Size})
	}
	o, err := p.session.Open(ctx, n, client.OpenOptions{})
	if err != nil {
		return foci.Except(err, foci.NotFound)
	}
	defer func() { _ = o.Close() }() // The object was only read.
	switch now := o.Info(); {
	case s.Recent || now.Written != s.Written || xxh3.Hash(now.Meta) != s.MetaSum:
		err = foci.PreconditionFailed
	case p.client.Bucket(n.Bucket).Versioning == client.VersioningSuspended:
		// A delete would destroy the null version. A later write has a higher version than this marker, and so stays current.
		id := foci.Version{Time: max(began.UnixNano(), now.Written.Time+1)}
		id.Nonce = substituteNonce(id)
		_, err = p.session.PutVersion(ctx, n, strings.NewReader(""), 0, client.PutVersionOptions{ID: id, DeleteMarker: true})
	default:
		_, err = o.RemoveIfUnchanged(ctx)
	}
	if err == nil {
		p.deleted.Add(1)
		p.Progress.Objects.Add(1)
	} else if errors.Is(err, foci.PreconditionFailed) {
		p.failures.add(fmt.Errorf("%v has changed during the restore, so it is not deleted", n))
		return nil
	}
	return foci.Except(err, foci.NotFound)
}
