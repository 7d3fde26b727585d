package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/backup/archive"
	"github.com/foci-store/foci/internal/backup/repo"
)

// maxListedDamage limits the number of damaged files and objects that an error lists.
const maxListedDamage = 10

// findings collects the damage that a verification has found.
type findings struct {
	mu     sync.Mutex
	units  map[int]bool    // units holds the damaged units.
	files  map[string]bool // files holds the damaged files of a repository.
	listed []error
	count  int
}

func newFindings() *findings { return &findings{units: map[int]bool{}, files: map[string]bool{}} }

// note records the result of reading from a unit. It returns the errors that are not damage.
func (d *findings) note(unit int, err error) error {
	if noKey := new(archive.KeyError); errors.As(err, &noKey) {
		return noKey.Err
	}
	if !isDamage(err) {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.units[unit] = true
	if file := repo.DamagedFile(err); file != "" {
		d.files[file] = true
	}
	d.count++
	if d.count <= maxListedDamage {
		d.listed = append(d.listed, err)
	}
	return nil
}

// VerifySource reads a whole backup and returns an error unless every byte is intact. It needs no master keys. In a
// repository, it also marks the damaged files, so that the next backup stores their content again.
func VerifySource(ctx context.Context, from Source, o Options) (Report, error) {
	o = o.defaults()
	o.Progress.Total.Store(from.verifiedBytes())
	r := from.report()
	r.Warnings = omissionWarnings(&r)
	found, err := from.verify(ctx, &o, nil, func(int) bool { return true })
	if err != nil {
		return r, err
	}
	errs := found.listed
	if n := found.count - len(errs); n > 0 {
		errs = append(errs, fmt.Errorf("further damaged files and objects: %d", n))
	}
	if err := from.checkManifest(ctx); err != nil {
		errs = append(errs, fmt.Errorf("only one copy of the manifest can be used: %w", err))
	}
	if s, ok := from.(*stored); ok {
		switch err := repo.UpdateMarkers(ctx, s.store, s.m, found.files); {
		case errors.Is(err, repo.ErrPast): // No later backup continues from an earlier state.
		case err != nil && found.count == 0:
			r.Warnings = append(r.Warnings, "the damage markers cannot be updated: "+err.Error())
		case err != nil:
			errs = append(errs, fmt.Errorf("the damaged files cannot be marked, so later backups would share them; run foci backups create --full: %w", err))
		case len(found.files) > 0:
			errs = append(errs, errors.New("the damaged files are marked: run foci backups create, which stores their content again if the cluster still has it"))
		}
	}
	return r, errors.Join(errs...)
}

// verify checks the wanted files of a backup. If unwrap is not nil, verify also decrypts the files, and stops at the
// first key that cannot be unwrapped.
func verify(caller context.Context, m *archive.Manifest, dir string, o *Options, unwrap archive.UnwrapFunc, wanted func(file int) bool) (*findings, error) {
	eg, ctx := errgroup.WithContext(caller)
	eg.SetLimit(o.Parallel)
	found := newFindings()
	start := func(i int, name string, size int64, check func() (matches bool, err error)) {
		if !wanted(i) {
			o.Progress.Bytes.Add(size)
			return
		}
		eg.Go(func() error {
			matches, err := check()
			if ctx.Err() != nil {
				return nil
			}
			return found.note(i, fileError(o.fs.PathJoin(dir, name), matches, err))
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
	return found, orCanceled(caller, cmp.Or(eg.Wait(), caller.Err()))
}

func verifyFile(ctx context.Context, m *archive.Manifest, want *archive.File, dir string, o *Options, unwrap archive.UnwrapFunc) (matches bool, err error) {
	h, got, err := archive.Verify(o.fs, dir, want.Name, unwrap, func(n int64) error {
		o.Progress.Bytes.Add(n)
		return context.Cause(ctx)
	})
	return h.Backup == m.Backup && got == *want, err
}

func verifyFileSystemFile(ctx context.Context, m *archive.Manifest, want *archive.FileSystemFile, dir string, o *Options, unwrap archive.UnwrapFunc) (matches bool, err error) {
	r, err := archive.ReadFileSystemFile(o.fs, dir, want.Name, unwrap, func(_ string, data []byte, _ string) error {
		o.Progress.Bytes.Add(int64(len(data)))
		return context.Cause(ctx)
	})
	if err != nil {
		return false, err
	}
	o.Progress.Bytes.Add(r.File.Size - int64(r.File.Bytes))
	return r.Header.Backup == m.Backup && r.File == *want, nil
}

// fileError returns the error for the result of verifying a file, or nil if the file is intact. A missing key or
// permission is not damage, because a restore must not give up the file's content for such a reason.
func fileError(path string, matches bool, err error) error {
	if err == nil && !matches {
		err = foci.Errorf(foci.Corrupt, "the file does not match its entry in the manifest")
	}
	switch noKey := new(archive.KeyError); {
	case err == nil, errors.As(err, &noKey):
		return err
	case errors.Is(err, fs.ErrNotExist):
		err = foci.Errorf(foci.Corrupt, "the file is missing")
	case foci.KindOf(err) == foci.Internal && !archive.IsBadSector(err):
		return &foci.Error{Kind: foci.Internal, Where: path, Msg: "the file cannot be read", Err: err, Fix: "check the file's permissions and its disk"}
	}
	return &foci.Error{Kind: foci.Corrupt, Where: path, Msg: "the backup is damaged", Err: err, Fix: "use another copy of this file"}
}
