package transfer

import (
	"context"
	"io/fs"
	"iter"
	"strings"

	"github.com/foci-store/foci"
)

// job is one file of a copy.
type job struct {
	name foci.Name
	path string // local path, absolute or relative to the working directory; for a download, relative to the target
	rel  string // key relative to the prefix, which equals the path relative to the folder
	size int64  // -1 if unknown
	skip string // reason for skipping the file, or ""
	err  error  // reason why the file cannot be copied, or nil

	item    *Listed     // the object's listing entry, or nil
	target  *Listed     // the listing entry of an existing destination in the store, or nil
	file    fs.FileInfo // the local file, or nil
	folders folderModes // the modes of the local folders that hold the entry, including the entry if it is a folder
	to      foci.Name   // destination of a copy within the store
	extra   bool        // the file exists only in the target and is to be removed

	inTarget bool   // inTarget reports whether the target of a sync has an entry with this name.
	folder   bool   // folder reports whether the entry is a local directory or a folder marker.
	implied  bool   // implied marks an entry that a sync compares but never creates or removes.
	do       action // do, unless it is nil, replaces Copy.do for this job.
}

// action performs a job and returns the number of bytes copied.
type action func(context.Context, job) (bytes int64, err error)

// localJobs yields a job for each selected file and folder below root, in key order. Links, devices
// and sockets are marked as skipped, because an object cannot represent them.
func (o *Options) localJobs(root string, to Place) iter.Seq[job] {
	return o.selected(func(yield func(job) bool) {
		walk(root, "", nil, o.Filter, func(f walkResult) bool {
			if f.err != nil {
				return yield(job{path: f.path, size: -1, err: f.err})
			}
			j := job{name: foci.Name{Bucket: to.Bucket, Key: to.Prefix() + f.rel}, path: f.path, rel: f.rel, size: -1, folders: f.folders}
			switch {
			case f.entry == nil:
				j.path, j.folder = strings.TrimSuffix(f.path, "/")+"/", true
				if j.implied = !f.empty || !o.EmptyFolders || j.name.Key == ""; !j.implied {
					j.err = j.name.Validate()
				}
			case !f.entry.Type().IsRegular():
				j.skip = "not a regular file"
			default:
				j.err = j.name.Validate()
				if info, err := f.entry.Info(); err == nil {
					j.file, j.size = info, info.Size()
				}
			}
			return yield(j)
		})
	})
}

// selected drops the jobs that the filter does not select. It keeps the error of a failed listing. It also keeps a
// skipped entry as an implied job, because a link can hide selected files, whose objects a sync must not remove.
func (o *Options) selected(jobs iter.Seq[job]) iter.Seq[job] {
	return func(yield func(job) bool) {
		for j := range jobs {
			isSelected := j.listingFailed() || o.Filter.Selects(j.rel)
			j.implied = j.implied || !isSelected
			if (isSelected || j.skip != "") && !yield(j) {
				return
			}
		}
	}
}

// listingFailed reports whether the job stands for an error that hides an unknown number of files.
func (j *job) listingFailed() bool { return j.err != nil && j.rel == "" }

// listed yields a job for each key below a prefix. If the listing fails, the last job carries
// the error, and the earlier jobs are still copied. An error of a single key fails only its own job.
// If withMeta is set, the entries include metadata.
func listed(ctx context.Context, o Objects, from Place, withMeta bool) iter.Seq[job] {
	return func(yield func(job) bool) {
		prefix := from.Prefix()
		for item, err := range o.List(ctx, from.Bucket, prefix, withMeta) {
			j := job{name: foci.Name{Bucket: from.Bucket, Key: item.Key}, rel: strings.TrimPrefix(item.Key, prefix), size: item.Size, item: &item, err: err}
			j.path, j.folder = quoted(j.name.String()), err == nil && item.isFolder()
			ended := err != nil && item.Key == ""
			if ended {
				j.path = Scheme + from.Bucket + "/" + prefix
			}
			if !yield(j) || ended {
				return
			}
		}
	}
}

// downloads sets the path of each job, relative to the target directory.
func downloads(jobs iter.Seq[job]) iter.Seq[job] {
	return func(yield func(job) bool) {
		for j := range jobs {
			if j.folder && j.rel == "" { // The marker of the prefix itself stands for the target folder.
				j.implied = true
			} else if j.err == nil {
				name := j.rel
				if j.path = j.rel; j.folder {
					name = strings.TrimSuffix(name, "/")
				}
				if j.err = safeRelative(name); j.err != nil {
					j.path = Scheme + quoted(j.name.String()) // no local path
				}
			}
			if !yield(j) {
				return
			}
		}
	}
}

// requireNonEmpty fails with NotFound if jobs is empty, because the prefix is then probably
// wrong. Otherwise it returns the same jobs.
// The caller must either iterate over the result or call stop.
func requireNonEmpty(jobs iter.Seq[job], o *Options) (all iter.Seq[job], stop func(), err error) {
	next, stop := iter.Pull(jobs)
	first, found := next()
	if !found {
		stop()
		e := &foci.Error{Kind: foci.NotFound, Op: "cp", Where: Scheme + o.From.Bucket + "/" + o.From.Prefix(), Msg: "no key begins with this prefix", Fix: "run foci ls to list the keys"}
		if o.Past {
			e.Msg, e.Fix = "no key began with this prefix at that time", "run foci ls --versions to list the versions"
		}
		return nil, nil, e
	}
	return func(yield func(job) bool) {
		defer stop()
		for j, more := first, found; more && yield(j); j, more = next() {
		}
	}, stop, nil
}

// sourceJobs returns the selected jobs for the prefix o.From. It works like [requireNonEmpty].
func (o *Options) sourceJobs(ctx context.Context) (jobs iter.Seq[job], stop func(), err error) {
	jobs, stop, err = requireNonEmpty(listed(ctx, o.Objects, o.From, o.Sync), o)
	return o.selected(jobs), stop, err
}

func single(j job) iter.Seq[job] {
	return func(yield func(job) bool) { yield(j) }
}
