package backup

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/backup/archive"
	"github.com/foci-store/foci/internal/filesys/volume"
)

// An export's S3 settings are ordinary records. A restore stores those records first, and then turns the empty bucket into
// the export, so that no file is visible without the policy that restricts it.

// restoreExports defines the exports of the restored file systems. It removes the settings of the other exports, which
// would look like empty buckets.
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
				return ignoreNotFound(r.client.RemoveBucket(ctx, name, client.BucketOptions{Why: restoreReason}))
			}
			return r.defineExport(ctx, name, e)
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

// defineExport turns an empty bucket into an export, unless an earlier run has done so.
func (r *restoring) defineExport(ctx context.Context, name string, e archive.Export) error {
	if r.hasExport(name, e) {
		return r.client.AwaitBucket(ctx, name)
	}
	o := client.ExportOptions{Directory: e.Directory, FileSystemID: e.FileSystemID, KeepSettings: true, Why: restoreReason}
	return r.client.AddExport(ctx, name, e.FileSystem, e.UID, e.GID, o)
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
	if _, err := p.session.RegisterBucket(ctx, p.ToBucket); foci.KindOf(err) == foci.PreconditionFailed {
		return &foci.Error{Kind: foci.Invalid, Where: "bucket " + p.ToBucket, Msg: "the bucket already exists", Fix: "choose another name with --as, or remove the bucket"}
	} else if err != nil {
		return err
	}
	err = p.adoptSettings(ctx)
	if err == nil && p.failures.total() == 0 {
		err = p.defineExport(ctx, p.ToBucket, e)
	}
	// After an unknown outcome, the export may still appear, and must then have its policy.
	if !p.client.HasBucket(p.ToBucket) && !errors.Is(err, foci.OutcomeUnknown) {
		p.warn("export %s is not restored", p.ToBucket)
		_ = p.client.RemoveBucket(ctx, p.ToBucket, client.BucketOptions{Why: restoreReason}) // If this fails, an empty bucket remains.
	}
	return err
}
