package transfer

import (
	"errors"
	"iter"
	"os"
	"slices"
	"strings"
)

// merge joins two sorted sequences by relative name and yields every source job. If includeTargetOnly is set, it also
// yields the entries that exist only in the target, unless the source may have them after all. That is the case after a
// listing error, and below a source entry that was skipped or has failed. A folder counts as present in the source if the
// source has any entry below it.
func merge(source, target iter.Seq[job], includeTargetOnly bool) iter.Seq[job] {
	return func(yield func(job) bool) {
		next, stop := iter.Pull(target)
		defer stop()
		other, more := next()
		var unread unreadPaths
		failed := func() bool { // reports a target listing error, which ends the merge
			if more && other.listingFailed() {
				yield(other)
				return true
			}
			return false
		}
		extra := func(nextSource string) bool {
			if !includeTargetOnly || other.folder && strings.HasPrefix(nextSource, other.rel) {
				return true
			}
			if p := unread.above(other.rel); p != nil {
				return p.report(yield)
			}
			other.extra = true
			return yield(other)
		}
		for j := range source {
			for more && j.rel != "" && other.rel < j.rel {
				if failed() || !extra(j.rel) {
					return
				}
				other, more = next()
			}
			if failed() {
				return
			}
			unread.add(&j)
			if more && other.rel == j.rel && !j.listingFailed() {
				j.inTarget = true
				if j.item == nil {
					j.item = other.item
				} else {
					j.file, j.target = other.file, other.item
				}
				other, more = next()
			}
			includeTargetOnly = includeTargetOnly && !j.listingFailed()
			if !yield(j) {
				return
			}
		}
		for ; more; other, more = next() {
			if failed() || !extra("") {
				return
			}
		}
	}
}

// unreadPath is a source entry that may stand for a folder with unknown files, such as a symbolic link.
type unreadPath struct {
	path       string
	prefix     string // prefix is the entry's relative name with a final slash.
	isReported bool
	// isFile marks a local file that has not been opened yet. It counts as unread only if it cannot be opened.
	isFile bool
}

// unreadPaths holds the unread paths whose entries a merge has not passed yet. There can be several, because the names a,
// a-b, a-b/x and a/x are in key order.
type unreadPaths []*unreadPath

// add records a source job if it was skipped, has failed, or is a local file. The merge must have passed all names before
// the job.
func (u *unreadPaths) add(j *job) {
	isUnread := j.skip != "" || j.err != nil
	if j.rel == "" || !isUnread && (j.file == nil || j.folder) {
		return
	}
	*u = slices.DeleteFunc(*u, func(p *unreadPath) bool { return p.prefix < j.rel && !strings.HasPrefix(j.rel, p.prefix) })
	*u = append(*u, &unreadPath{path: j.path, prefix: strings.TrimSuffix(j.rel, "/") + "/", isFile: !isUnread})
}

// above returns the unread path that contains a relative name, or nil.
func (u unreadPaths) above(rel string) *unreadPath {
	for _, p := range u {
		if strings.HasPrefix(rel, p.prefix) && (!p.isFile || !canOpen(p.path)) {
			return p
		}
	}
	return nil
}

func canOpen(path string) bool {
	f, err := os.Open(path)
	return err == nil && f.Close() == nil
}

var errKeptBelow = errors.New("this path was not read, so --delete keeps the files that DST has below it")

// report yields one notice for all entries below the path. It returns false if the iteration must stop.
func (p *unreadPath) report(yield func(job) bool) bool {
	if p.isReported {
		return true
	}
	p.isReported = true
	return yield(job{path: p.path, err: &warning{errNoChange, errKeptBelow}})
}
