package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/filesys/fsrestore"
	"github.com/foci-store/foci/internal/filesys/volume"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// filesAtOnce is how many files of a path are restored concurrently.
const filesAtOnce = 16

// cleanPath converts a user's path in a file system to a relative path. The root is ".".
func cleanPath(text string) (string, error) {
	names := slices.DeleteFunc(strings.Split(text, "/"), func(name string) bool { return name == "" || name == "." })
	if slices.ContainsFunc(names, func(name string) bool { return !fsformat.ValidName(name) }) {
		return "", &foci.Error{
			Kind: foci.Invalid, Msg: fmt.Sprintf("%q is not a valid path", foci.Clip(text)),
			Fix: `give a path from the root of the file system, without ".." and with names of at most 255 bytes`,
		}
	}
	return cmp.Or(strings.Join(names, "/"), "."), nil
}

// TargetPath describes the path in the file system that the request may change.
func (q *Request) TargetPath() string {
	clean, _ := cleanPath(cmp.Or(q.ToKey, q.Path)) // The restore refuses an invalid path.
	if inSnapshots, ok := strings.CutPrefix(clean, snapshotsDir+"/"); ok && q.ToKey == "" {
		_, clean, _ = strings.Cut(inSnapshots, "/")
	}
	return path.Join("/", clean)
}

// restorePath restores one file or directory into a running file system.
func (p *partial) restorePath(ctx context.Context) error {
	if p.m.FileSystem(p.Bucket) == nil {
		return p.noFileSystem()
	}
	from, savedPath, err := p.openSavedPath(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = from.Close(ctx) }() // The volume is read-only.
	toPath, err := cleanPath(cmp.Or(p.ToKey, savedPath))
	if err != nil {
		return err
	}
	to, err := p.openTarget(ctx)
	if err != nil {
		return err
	}
	err = p.copyPath(ctx, from, to, savedPath, toPath)
	// End the session even after an interruption, so that the other mounts need not wait for its leases to expire.
	closing, cancel := context.WithTimeout(context.WithoutCancel(ctx), to.Superblock().TTL)
	defer cancel()
	return cmp.Or(p.explainPath(err), to.Close(closing))
}

func (p *partial) noFileSystem() error {
	e := &foci.Error{Kind: foci.NotFound, Where: p.dir, Msg: "the backup has no file system " + p.Bucket}
	e.Fix = "check the name with foci backups ls, or select objects with --prefix or --key"
	if export, ok := p.m.Exports[p.Bucket]; ok {
		e.Fix = "name the export's file system: --bucket " + export.FileSystem
	}
	for _, o := range p.m.Omissions {
		if o.FileSystem == p.Bucket {
			e.Fix = "choose another backup: " + o.Text
		}
	}
	return e
}

// openSavedPath opens the file system of the backup, or the snapshot that p.Path begins with. It returns the rest of the path.
func (p *partial) openSavedPath(ctx context.Context) (*volume.Volume, string, error) {
	savedPath, err := cleanPath(p.Path)
	if err != nil {
		return nil, "", err
	}
	snapshot, rest, err := splitSnapshot(ctx, p.from, p.Bucket, savedPath, p.unwrap(ctx))
	if err != nil {
		return nil, "", err
	}
	v, err := openSavedVolume(ctx, p.from, p.Bucket, snapshot, p.unwrap(ctx))
	return v, rest, err
}

func (p *partial) openTarget(ctx context.Context) (*volume.Volume, error) {
	opening, cancel := context.WithTimeout(ctx, p.patience)
	defer cancel()
	v, err := volume.Open(opening, p.client, p.ToBucket, volume.Options{ReadOnly: p.DryRun, WriteBack: true, Patient: true, Path: "(foci restore)"})
	if errors.Is(err, volume.ErrNotFileSystem) {
		return nil, &foci.Error{
			Kind: foci.Invalid, Where: "bucket " + p.ToBucket, Msg: "it is not a file system, so it cannot receive a path",
			Fix: "name a file system with --as, create one with foci fs create, or leave out --path to restore the whole file system",
		}
	}
	return v, err
}

func (p *partial) copyPath(ctx context.Context, from, to *volume.Volume, savedPath, toPath string) error {
	if err := p.checkPathTarget(ctx, to, savedPath, toPath); err != nil {
		return err
	}
	r, err := fsrestore.Begin(ctx, from, to, fsrestore.Options{
		Path: savedPath, ToPath: toPath, Overwrite: p.Overwrite, DryRun: p.DryRun, Parallel: filesAtOnce, Patience: p.patience,
		Report:   p.reportFile,
		Progress: func(bytes int64) { p.Progress.Bytes.Add(bytes) },
	})
	if err != nil {
		return err
	}
	if !p.Delete {
		return r.Run(ctx)
	}
	if err := p.requireComplete(ctx); err != nil {
		return err
	}
	surplus, err := r.FindSurplus(ctx)
	if errors.Is(err, fsrestore.ErrDamaged) {
		return p.refuseDelete(err)
	}
	if err == nil && surplus.Names > 0 && !p.DryRun && p.Confirm != nil {
		err = p.Confirm(surplus.Names, surplus.Bytes)
	}
	if err == nil {
		err = r.Run(ctx)
	}
	if err != nil {
		return err
	}
	if int64(p.failures.total()) > p.conflicts.Load() { // A surplus file may be the renamed copy of a file whose restore has failed.
		p.warn("nothing is deleted, because some items are not restored")
		return nil
	}
	return r.DeleteSurplus(ctx, surplus)
}

// checkPathTarget refuses a target that would store encrypted files as plaintext. It also refuses a restore that would
// hide the target's snapshots.
func (p *partial) checkPathTarget(ctx context.Context, to *volume.Volume, savedPath, toPath string) error {
	e := &foci.Error{Kind: foci.Invalid, Where: "file system " + p.ToBucket}
	if key := p.m.Settings[p.Bucket].Encryption; key != "" && p.peer.Layout().EncryptionOf(p.ToBucket) == "" {
		e.Msg, e.Fix = "it is not encrypted, but the saved files are", "choose an encrypted file system with --as, or restore the whole file system"
		return e
	}
	first, _, _ := strings.Cut(toPath, "/")
	if first == snapshotsDir && toPath != savedPath && !hasRootEntry(ctx, to, first) {
		e.Msg, e.Fix = "its snapshots are read-only", "choose a path outside "+snapshotsDir
		return e
	}
	return nil
}

// reportFile counts the result for one name.
func (p *partial) reportFile(r fsrestore.Result) error {
	p.Progress.Objects.Add(1)
	change := Change{Key: r.Path, Size: r.Size}
	if r.Dir {
		change.Key += "/"
	}
	if r.Err != nil {
		p.failures.add(fmt.Errorf("%s: %w", path.Join(p.ToBucket, r.Path), r.Err))
	}
	switch r.Outcome {
	case fsrestore.Restored:
		p.restored.Add(1)
		if change.Action = ActionRestore; p.DryRun {
			p.Progress.Bytes.Add(r.Size)
		}
	case fsrestore.Kept:
		p.conflicts.Add(1)
		change.Action = ActionKeep
	case fsrestore.Deleted:
		p.deleted.Add(1)
		change.Action = ActionDelete
	case fsrestore.Unchanged:
		p.unchanged.Add(1)
		return nil
	case fsrestore.Failed:
		return nil
	}
	return p.preview(change)
}

// explainPath describes an error that has stopped the restore of a path.
func (p *partial) explainPath(err error) error {
	e := &foci.Error{Op: "restore", Where: "file system " + p.ToBucket, Err: foci.Cause(err)}
	_, isErrno := errors.AsType[mount.Errno](err)
	switch {
	case err == fs.ErrNotExist:
		e.Kind, e.Where, e.Msg = foci.NotFound, p.dir, fmt.Sprintf("file system %s has no path %q in the backup", p.Bucket, foci.Clip(p.Path))
		e.Fix = "check the path with foci backups ls, or choose another backup"
	case errors.Is(err, fsrestore.ErrDamaged):
		e.Kind, e.Where, e.Msg = foci.Corrupt, p.dir, fmt.Sprintf("the path %q of file system %s is damaged in the backup", foci.Clip(p.Path), p.Bucket)
		e.Fix = "choose another backup"
	case errors.Is(err, mount.EDQUOT):
		e.Kind, e.Msg, e.Fix = foci.TooLarge, "its quota is exhausted", "delete files or raise the quota, and run the command again"
	case errors.Is(err, mount.ENOSPC):
		e.Kind, e.Msg, e.Fix = foci.TooLarge, "the disks are full", "free or add space, and run the command again"
	case isErrno:
		e.Kind, e.Msg, e.Fix = foci.Internal, err.Error(), "run foci fs check "+p.ToBucket+", and run the command again"
	default:
		return err
	}
	return e
}
