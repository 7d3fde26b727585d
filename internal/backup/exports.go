package backup

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/backup/archive"
	"github.com/foci-store/foci/internal/backup/held"
	"github.com/foci-store/foci/internal/filesys/volume"
)

// An export's S3 settings are ordinary records. A restore stores those records first, for an empty bucket. Only the
// administrator's confirmation turns that bucket into the export, so no file is visible without the policy that
// restricts it.

// restoreExports stores the exports of the restored file systems as held items. If an export's file system was not
// restored, it removes the export's settings, which would look like an empty bucket.
func (r *restoring) restoreExports(ctx context.Context) error {
	for _, name := range slices.Sorted(maps.Keys(r.m.Exports)) {
		e := r.m.Exports[name]
		_, broken := r.broken.Load(e.FileSystem)
		isSkipped := broken || r.m.FileSystem(e.FileSystem) == nil
		if isSkipped {
			r.warn("export %s is not restored, because its file system %s is not: restore the file system, and then the export with --bucket", name, e.FileSystem)
		}
		err := r.retry(ctx, func() string { return "export " + name }, func(int) error {
			ctx, cancel := context.WithTimeout(ctx, r.patience)
			defer cancel()
			if isSkipped {
				return foci.Except(r.client.RemoveBucket(ctx, name, client.BucketOptions{Why: restoreReason}), foci.NotFound)
			}
			return holdExport(ctx, r.done.s, name, e)
		})
		if err == nil {
			continue
		}
		if err := r.failures.tolerate(fmt.Errorf("export %s is not restored: %w", name, err)); err != nil {
			return err
		}
	}
	return nil
}

func holdExport(ctx context.Context, s *client.Session, name string, e archive.Export) error {
	if _, err := s.MakeBucket(ctx, name, client.BucketSpec{ForExport: true}); err != nil && foci.KindOf(err) != foci.PreconditionFailed { // The bucket reserves the name.
		return err
	}
	return held.PutJSON(ctx, s, held.Export, name, client.Export(e))
}

func (r *restoring) hasExport(name string, e archive.Export) bool {
	has := r.client.Bucket(name).Export
	return has != nil && *has == client.Export(e)
}

// restoreExport restores the definition and the S3 settings of one export, whose file system must exist.
func (p *partial) restoreExport(ctx context.Context) error {
	e, where := p.m.Exports[p.Bucket], "export "+p.Bucket
	if !p.isWholeBucket() || p.Overwrite {
		return &foci.Error{
			Kind: foci.Invalid, Where: where, Msg: "the backup has only the definition of an export, and no objects",
			Fix: "restore the definition with only --bucket and --as, or restore the file system " + e.FileSystem,
		}
	}
	super, err := volume.Superblock(ctx, p.client, e.FileSystem)
	if foci.KindOf(err) == foci.NotFound || err == nil && fmt.Sprintf("%x", super.ID) != e.FileSystemID {
		return &foci.Error{
			Kind: foci.Invalid, Where: where, Msg: "the cluster lacks the exported file system " + e.FileSystem + ", or has another one with that name",
			Fix: "restore the file system first, or define a new export with foci fs export add",
		}
	}
	if err != nil {
		return err
	}
	if p.hasExport(p.ToBucket, e) {
		return p.client.AwaitBucket(ctx, p.ToBucket)
	}
	if err := p.reserveExport(ctx); err != nil {
		return err
	}
	if err := p.adoptSettings(ctx); err != nil {
		return err
	}
	p.warn(confirmationNeeded)
	return holdExport(ctx, p.session, p.ToBucket, e) // The bucket's creation record stays, so that the command can be repeated.
}

// reserveExport creates the empty bucket that becomes the export, unless an earlier run has created it.
func (p *partial) reserveExport(ctx context.Context) error {
	exists, err := p.session.BucketExists(ctx, p.ToBucket)
	if err != nil {
		return err
	}
	if !exists {
		if err := p.beginCreation(ctx); err != nil {
			return err
		}
		if _, err := p.session.MakeBucket(ctx, p.ToBucket, client.BucketSpec{ForExport: true}); err != nil {
			return err
		}
		_, err := p.noteCreation(ctx)
		return err
	}
	if isOwn, err := p.isCreating(ctx); isOwn && p.client.Bucket(p.ToBucket).Export == nil || err != nil {
		return err
	}
	return &foci.Error{Kind: foci.Invalid, Where: "bucket " + p.ToBucket, Msg: "the bucket already exists", Fix: "choose another name with --as, or remove the bucket"}
}
