package transfer

import (
	"context"
	"io/fs"
	"iter"
	"path/filepath"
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

	item   *Listed     // the object's listing entry, or nil
	target *Listed     // the listing entry of an existing destination in the store, or nil
	file   fs.FileInfo // the local file, or nil
	to     foci.Name   // destination of a copy within the store
	extra  bool        // the file exists only in the target and is to be removed
}

// uploads yields a job for each file below root, in key order. Links, devices and sockets are
// marked as skipped, because an object cannot represent them.
func uploads(root string, to Place) iter.Seq[job] {
	return func(yield func(job) bool) {
		walk(root, func(f walkResult) bool {
			j := job{path: f.path, size: -1, err: f.err}
			if f.err == nil {
				j.fill(root, to, f.entry)
				if !f.entry.Type().IsRegular() {
					j.skip, j.err = "not a regular file", nil
				}
			}
			return yield(j)
		})
	}
}

// fill completes the job for a file found below root, including the name of its object.
func (j *job) fill(root string, to Place, d fs.DirEntry) {
	rel, err := filepath.Rel(root, j.path)
	if err != nil {
		j.err = err
		return
	}
	j.rel = filepath.ToSlash(rel)
	j.name = foci.Name{Bucket: to.Bucket, Key: to.Prefix() + j.rel}
	j.err = j.name.Validate()
	if info, err := d.Info(); err == nil {
		j.file, j.size = info, info.Size()
	}
}

// listed yields a job for each key below a prefix. If the listing fails, the last job carries
// the error, and the earlier jobs are still copied. An error of a single key fails only its own job.
func listed(ctx context.Context, o Objects, from Place) iter.Seq[job] {
	return func(yield func(job) bool) {
		prefix := from.Prefix()
		for item, err := range o.List(ctx, from.Bucket, prefix) {
			j := job{name: foci.Name{Bucket: from.Bucket, Key: item.Key}, rel: strings.TrimPrefix(item.Key, prefix), size: item.Size, item: &item, err: err}
			j.path = quoted(j.name.String())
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
			if j.err == nil {
				j.path = j.rel
				if j.err = safeRelative(j.path); j.err != nil {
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

func single(j job) iter.Seq[job] {
	return func(yield func(job) bool) { yield(j) }
}
