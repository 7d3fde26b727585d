package backup

import (
	"context"
	"errors"
	"io/fs"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/backup/archive"
)

// Verify reads a whole backup and returns an error unless every byte is intact.
func Verify(ctx context.Context, dir string, o Options) (Report, error) {
	o = o.defaults()
	m, err := archive.ReadManifest(o.fs, dir)
	if err != nil {
		return Report{}, err
	}
	o.Progress.Total.Store(m.Bytes())
	return report(m), verify(ctx, m, dir, &o, func(int) bool { return true })
}

// verify checks the wanted files of a backup and reports up to ten damaged ones.
func verify(ctx context.Context, m *archive.Manifest, dir string, o *Options, wanted func(file int) bool) error {
	var eg errgroup.Group
	eg.SetLimit(o.Parallel)
	var mu sync.Mutex
	var bad []error // guarded by mu
	for i := range m.Files {
		if !wanted(i) {
			o.Progress.Bytes.Add(m.Files[i].Size)
			continue
		}
		eg.Go(func() error {
			err := verifyFile(ctx, m, i, dir, o)
			if err == nil || ctx.Err() != nil {
				return nil
			}
			mu.Lock()
			defer mu.Unlock()
			if len(bad) < 10 { // enough to see what has happened
				bad = append(bad, err)
			}
			return nil
		})
	}
	_ = eg.Wait() // the goroutines return no errors
	if ctx.Err() != nil {
		return orCanceled(ctx, ctx.Err())
	}
	return errors.Join(bad...)
}

func verifyFile(ctx context.Context, m *archive.Manifest, i int, dir string, o *Options) error {
	want := &m.Files[i]
	h, got, err := archive.Verify(o.fs, dir, want.Name, func(n int64) error {
		o.Progress.Bytes.Add(n)
		return context.Cause(ctx)
	})
	if err == nil && (h.Backup != m.Backup || got != *want) {
		err = foci.Errorf(foci.Corrupt, "the file does not match its entry in the manifest")
	}
	switch {
	case err == nil:
		return nil
	case errors.Is(err, fs.ErrNotExist):
		err = foci.Errorf(foci.Corrupt, "the file is missing")
	}
	return &foci.Error{Kind: foci.Corrupt, Where: o.fs.PathJoin(dir, want.Name), Msg: "the backup is damaged", Err: err, Fix: "use another copy of this file"}
}
