package transfer

import (
	"bytes"
	"context"
	"errors"
	"io"
	"io/fs"
	"iter"
	"os"
	"path/filepath"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
)

// errSame reports that the target already has the same content.
var errSame = errors.New("nothing to copy")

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
		c.jobs = merge(uploads(o.From.Path, o.To), listed(ctx, o.Objects, o.To), o.Delete)
		c.do = unlessSame(o, func(j job) string { return j.path }, upload(o.Objects), func(ctx context.Context, j job) error { return o.Objects.Remove(ctx, j.name) })
		return nil
	}
	jobs, stop, err := requireNonEmpty(downloads(listed(ctx, o.Objects, o.From)), o)
	if err != nil {
		return err
	}
	if o.DryRun { // a dry run does not create the folder, so the folder may be missing
		c.do = unlessSame(o, func(j job) string { return filepath.Join(o.To.Path, j.path) }, nil, nil)
	} else {
		root, err := openTarget(o.To.Path)
		if err != nil {
			stop()
			return err
		}
		c.closeTarget = root.Close
		c.do = unlessSame(o, func(j job) string { return filepath.Join(o.To.Path, j.path) }, download(o.Objects, root), func(_ context.Context, j job) error { return root.Remove(j.rel) })
	}
	c.jobs = merge(jobs, targetFiles(o.To.Path), o.Delete)
	return nil
}

// targetFiles yields the files of a target folder, which may be missing.
func targetFiles(folder string) iter.Seq[job] {
	return func(yield func(job) bool) {
		if _, err := os.Stat(folder); errors.Is(err, fs.ErrNotExist) {
			return
		}
		for j := range uploads(folder, Place{}) {
			if j.skip != "" { // links and devices in the target are left alone
				continue
			}
			if j.rel != "" {
				j.path, j.err = j.rel, nil // the file's path need not be a valid object name
			}
			if !yield(j) {
				return
			}
		}
	}
}

// merge joins two sorted sequences by relative name and yields every source job. If
// includeTargetOnly is set, it also yields the entries that exist only in the target. It stops
// yielding those after a listing error, because an entry that seems to be missing from the source
// may exist.
func merge(source, target iter.Seq[job], includeTargetOnly bool) iter.Seq[job] {
	return func(yield func(job) bool) {
		next, stop := iter.Pull(target)
		defer stop()
		other, more := next()
		failed := func() bool { // reports a target listing error, which ends the merge
			if more && other.err != nil && other.rel == "" {
				yield(other)
				return true
			}
			return false
		}
		extra := func() bool {
			other.extra = true
			return !includeTargetOnly || yield(other)
		}
		for j := range source {
			for more && j.rel != "" && other.rel < j.rel {
				if failed() || !extra() {
					return
				}
				other, more = next()
			}
			if failed() {
				return
			}
			if more && other.rel == j.rel {
				if j.item == nil {
					j.item = other.item
				} else {
					j.file, j.target = other.file, other.item
				}
				other, more = next()
			}
			includeTargetOnly = includeTargetOnly && (j.err == nil || j.rel != "")
			if !yield(j) {
				return
			}
		}
		for ; more; other, more = next() {
			if failed() || !extra() {
				return
			}
		}
	}
}

// unlessSame returns a function that copies a file only if the target differs, and removes a file
// that exists only in the target.
func unlessSame(o *Options, path func(job) string, do func(context.Context, job) (int64, error), remove func(context.Context, job) error) func(context.Context, job) (int64, error) {
	return func(ctx context.Context, j job) (int64, error) {
		if !j.extra && j.item != nil && j.file != nil {
			same, err := sameContent(ctx, o, &j, path(j))
			if err == nil && same {
				same, err = o.encryptedAsWanted(ctx, j.name)
			}
			if err == nil && same {
				err = errSame
			}
			if err != nil {
				return 0, err
			}
		}
		switch {
		case o.DryRun:
			return max(j.size, 0), nil
		case j.extra:
			return 0, remove(ctx, j)
		}
		return do(ctx, j)
	}
}

// sameContent reports whether a file and an object have the same content. The sizes must match. An
// object that fits in one record is then compared by hash, or byte by byte if it is versioned or
// encrypted. If the object is larger or has no hash, the two count as equal unless the target is older.
// With --at, a newer target may well have other content, so the times are ignored and a large object
// counts as different.
func sameContent(ctx context.Context, o *Options, j *job, path string) (bool, error) {
	if j.file.Size() != j.item.Size {
		return false, nil
	}
	if j.item.Size > foci.MaxPayload || j.item.Hash == ([16]byte{}) && !j.item.Versioned {
		if o.To.Remote {
			return !j.item.Modified.Before(j.file.ModTime()), nil
		}
		return !o.Past && !j.file.ModTime().Before(j.item.Modified), nil
	}
	content, err := readFile(path)
	if err != nil {
		return false, err
	}
	if record.ContentHash(record.OpPut, false, nil, content) == j.item.Hash {
		return true, nil
	}
	name := foci.Name{Bucket: j.name.Bucket, Key: j.item.Key}
	if !j.item.Versioned {
		meta, err := o.Objects.Meta(ctx, name)
		if err != nil || len(meta) > 0 && record.ContentHash(record.OpPut, false, meta, content) == j.item.Hash {
			return err == nil, err
		}
		if e, err := o.Objects.Encryption(ctx, name); err != nil || e.Key == "" {
			return false, err
		}
	}
	stored, _, err := o.Objects.Read(ctx, name)
	return err == nil && bytes.Equal(stored, content), err
}

// encryptedAsWanted reports whether an object in the target has the encryption that the options ask for.
func (o *Options) encryptedAsWanted(ctx context.Context, target foci.Name) (bool, error) {
	if o.Encryption.IsZero() {
		return true, nil
	}
	has, err := o.Objects.Encryption(ctx, target)
	if foci.KindOf(err) == foci.NotFound {
		return false, nil
	}
	return has == o.Encryption, err
}

// readFile reads a file whose content fits in one record.
func readFile(path string) ([]byte, error) {
	f, _, err := openRegular(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(io.LimitReader(f, foci.MaxPayload+1))
}
