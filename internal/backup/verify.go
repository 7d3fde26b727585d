package backup

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/backup/archive"
)

// maxListedDamage limits the number of damaged files that an error lists.
const maxListedDamage = 10

// Verify reads a whole backup and returns an error unless every byte is intact. It needs no keys.
func Verify(ctx context.Context, dir string, o Options) (Report, error) {
	from, err := OpenDirectory(dir, o)
	if err != nil {
		return Report{}, err
	}
	return VerifySource(ctx, from, o)
}

// VerifySource is like [Verify] for any backup.
func VerifySource(ctx context.Context, from Source, o Options) (Report, error) {
	o = o.defaults()
	o.Progress.Total.Store(from.verifiedBytes())
	return from.report(), from.verify(ctx, &o, nil, func(int) bool { return true })
}

// verify checks the wanted files of a backup and reports up to ten damaged ones. If unwrap is not
// nil, verify also decrypts the files, and stops at the first key that cannot be unwrapped.
func verify(caller context.Context, m *archive.Manifest, dir string, o *Options, unwrap archive.UnwrapFunc, wanted func(file int) bool) error {
	eg, ctx := errgroup.WithContext(caller)
	eg.SetLimit(o.Parallel)
	var mu sync.Mutex
	var bad []error // guarded by mu
	start := func(i int, name string, size int64, check func() (matches bool, err error)) {
		if !wanted(i) {
			o.Progress.Bytes.Add(size)
			return
		}
		eg.Go(func() error {
			matches, err := check()
			if noKey := new(archive.KeyError); errors.As(err, &noKey) {
				return noKey.Err
			}
			err = fileError(o.fs.PathJoin(dir, name), matches, err)
			if err == nil || ctx.Err() != nil {
				return nil
			}
			mu.Lock()
			defer mu.Unlock()
			if len(bad) < maxListedDamage {
				bad = append(bad, err)
			}
			return nil
		})
	}
	for i := range m.Files {
		f := &m.Files[i]
		start(i, f.Name, f.Size, func() (bool, error) { return verifyFile(ctx, m, f, dir, o, unwrap) })
	}
	for i, f := range m.FileSystemFiles() {
		start(len(m.Files)+i, f.Name, f.Size, func() (bool, error) { return verifyFileSystemFile(ctx, m, &f, dir, o, unwrap) })
	}
	if m.Locks != nil {
		start(numFiles(m), archive.LockFileName, m.Locks.Size, func() (bool, error) { return true, verifyLocks(ctx, m, dir, o) })
	}
	if err := cmp.Or(eg.Wait(), caller.Err()); err != nil {
		return orCanceled(caller, err)
	}
	return errors.Join(bad...)
}

func verifyFile(ctx context.Context, m *archive.Manifest, want *archive.File, dir string, o *Options, unwrap archive.UnwrapFunc) (matches bool, err error) {
	h, got, err := archive.VerifyWith(o.fs, dir, want.Name, unwrap, func(n int64) error {
		o.Progress.Bytes.Add(n)
		return context.Cause(ctx)
	})
	return h.Backup == m.Backup && got == *want, err
}

func verifyFileSystemFile(ctx context.Context, m *archive.Manifest, want *archive.FileSystemFile, dir string, o *Options, unwrap archive.UnwrapFunc) (matches bool, err error) {
	r, err := archive.ReadFileSystemFileWith(o.fs, dir, want.Name, unwrap, func(_ string, data []byte, _ string) error {
		o.Progress.Bytes.Add(int64(len(data)))
		return context.Cause(ctx)
	})
	if err != nil {
		return false, err
	}
	o.Progress.Bytes.Add(r.File.Size - int64(r.File.Bytes))
	return r.Header.Backup == m.Backup && r.File == *want, nil
}

// fileError returns the error for the result of verifying a file, or nil if the file is intact.
func fileError(path string, matches bool, err error) error {
	if err == nil && !matches {
		err = foci.Errorf(foci.Corrupt, "the file does not match its entry in the manifest")
	}
	switch {
	case err == nil:
		return nil
	case errors.Is(err, fs.ErrNotExist):
		err = foci.Errorf(foci.Corrupt, "the file is missing")
	}
	return &foci.Error{Kind: foci.Corrupt, Where: path, Msg: "the backup is damaged", Err: err, Fix: "use another copy of this file"}
}
