package transfer

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"iter"
	"os"
	"path/filepath"
	"strings"

	"github.com/foci-store/foci"
)

// planSync plans to copy the files that differ and, with Delete, to remove those that exist only
// in the target. Both sides are streamed in key order, so memory use does not grow with the
// listing.
func (c *Copy) planSync(ctx context.Context, o *Options) error {
	if !o.From.Remote && !o.To.Remote {
		return badArgument("SRC or DST must be %sbucket/prefix", Scheme)
	}
	if o.To.Remote {
		info, err := os.Stat(o.From.Path)
		if err != nil {
			return err
		}
		if !info.IsDir() {
			return badArgument("%s is not a folder: use foci cp to copy a file", o.From.Path)
		}
		if err := o.refuseEmptyFolder(ctx); err != nil {
			return err
		}
		c.jobs = merge(o.localJobs(o.From.Path, o.To), o.targetObjects(ctx), o.Delete)
		c.do = o.syncUp
		return nil
	}
	jobs, stop, err := o.sourceJobs(ctx)
	if err != nil {
		return err
	}
	var root *targetFolder
	if !o.DryRun { // a dry run does not create the folder, so the folder may be missing
		if root, err = openTarget(o.To.Path); err != nil {
			stop()
			return err
		}
		c.closers = []func() error{root.Close}
	}
	c.do = func(ctx context.Context, j job) (int64, error) { return o.syncDown(ctx, root, j) }
	c.jobs = merge(downloads(jobs), o.targetFiles(), o.Delete)
	return nil
}

// refuseEmptyFolder fails with NotFound if a sync would remove objects although the source folder has no file. Such a
// folder may be the mount point of an absent disk, and the objects may be the only other copy.
func (o *Options) refuseEmptyFolder(ctx context.Context) error {
	if !o.Delete {
		return nil
	}
	hasFile := false
	var unreadable error
	walk(o.From.Path, "", nil, o.Filter, func(f walkResult) bool {
		unreadable = cmp.Or(unreadable, f.err)
		hasFile = f.entry != nil && f.entry.Type().IsRegular() && !o.Filter.Excludes(f.rel)
		return !hasFile
	})
	if hasFile {
		return nil
	}
	for j := range o.targetObjects(ctx) {
		switch {
		case j.listingFailed():
			return j.err
		case !j.folder:
			return cmp.Or[error](unreadable, &foci.Error{
				Kind: foci.NotFound, Op: "sync", Where: o.From.Path,
				Msg: "the folder has no files, so its disk may be unmounted, and --delete would remove every object of the target",
				Fix: "mount the disk; to remove the objects, use foci rm -r",
			})
		}
	}
	return nil
}

// targetObjects yields the selected objects of the target prefix.
func (o *Options) targetObjects(ctx context.Context) iter.Seq[job] {
	return o.selected(listed(ctx, o.Objects.Current(), o.To, true))
}

// targetFiles yields the selected files and folders of the target folder, which may be missing.
func (o *Options) targetFiles() iter.Seq[job] {
	return func(yield func(job) bool) {
		if _, err := os.Stat(o.To.Path); errors.Is(err, fs.ErrNotExist) {
			return
		}
		for j := range o.localJobs(o.To.Path, Place{}) {
			if j.skip != "" { // links and devices in the target are left alone
				continue
			}
			if j.rel != "" {
				j.path, j.err = j.rel, nil // the file's path need not be a valid object name
			}
			if j.implied = j.folder && !o.EmptyFolders; !yield(j) {
				return
			}
		}
	}
}

// syncUp performs one job of a sync into the store.
func (o *Options) syncUp(ctx context.Context, j job) (int64, error) {
	switch same, err := o.upToDate(ctx, &j, j.path); {
	case err != nil:
		return 0, err
	case same:
		return 0, o.updateObject(ctx, &j)
	case o.DryRun:
		return max(j.size, 0), nil
	case j.extra:
		return 0, o.Objects.Remove(ctx, j.name)
	}
	return o.upload(ctx, j)
}

// syncDown performs one job of a sync into a local folder. In a dry run, target is nil.
func (o *Options) syncDown(ctx context.Context, target *targetFolder, j job) (int64, error) {
	path := filepath.Join(o.To.Path, j.path)
	switch same, err := o.upToDate(ctx, &j, path); {
	case err != nil:
		return 0, err
	case same:
		return 0, o.updateFile(target, &j)
	case o.DryRun:
		return max(j.size, 0), nil
	case j.extra && j.folder:
		if entries, _ := os.ReadDir(path); len(entries) > 0 { // The folder holds links or excluded files.
			return 0, errNoChange
		}
		return 0, target.Remove(strings.TrimSuffix(j.rel, "/"))
	case j.extra:
		return 0, target.Remove(j.rel)
	}
	return o.download(target)(ctx, j)
}

// upToDate reports whether the target already has the content of a job's source. The local side of the
// job is at path. For a folder that exists on both sides, upToDate returns errNoChange. It also fails if a
// policy denies the change that the job needs.
func (o *Options) upToDate(ctx context.Context, j *job, path string) (same bool, err error) {
	if j.folder && j.inTarget {
		return false, errNoChange
	}
	if !j.extra && j.item != nil && j.file != nil {
		same, err = o.sameContent(ctx, j, path)
	}
	if err == nil && same {
		same, err = o.encryptedAsWanted(ctx, j.name)
	}
	if err == nil && !same {
		err = o.checkJob(ctx, j)
	}
	return same, err
}
