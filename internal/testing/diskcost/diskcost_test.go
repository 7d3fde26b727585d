package diskcost

import (
	"errors"
	"testing"

	pebblevfs "github.com/cockroachdb/pebble/v2/vfs"

	"github.com/foci-store/foci/internal/storage/vfs"
)

func TestCounts(t *testing.T) {
	const size = 1 << 20
	fs := New(pebblevfs.NewMem())
	f, err := vfs.Create(fs, "log")
	if err != nil {
		t.Fatal(err)
	}
	_, err = f.Write(make([]byte, size))
	if err := errors.Join(err, f.Sync()); err != nil {
		t.Fatal(err)
	}
	if got, want := fs.Take().Sum(nil), (Counts{Seeks: 2, Flushes: 1, Written: size}); got != want {
		t.Errorf("creating the file costs %+v, want %+v", got, want)
	}
	for _, c := range []struct {
		name    string
		offsets []int64
		want    Counts
	}{
		{"in order", []int64{0, 100, 200}, Counts{Seeks: 1, Read: 300}},
		{"over a short gap", []int64{0, 1000}, Counts{Seeks: 1, Read: 1100}},
		{"over a long gap", []int64{0, size / 2}, Counts{Seeks: 2, Read: 200}},
		{"backwards", []int64{100, 0}, Counts{Seeks: 2, Read: 200}},
	} {
		for _, offset := range c.offsets {
			if _, err := f.ReadAt(make([]byte, 100), offset); err != nil {
				t.Fatal(err)
			}
		}
		if got := fs.Take()["log"]; got != c.want {
			t.Errorf("reading %s costs %+v, want %+v", c.name, got, c.want)
		}
	}
}

// A merge of two tables alternates between their files. Only a requested read-ahead saves its seeks.
func TestReadAhead(t *testing.T) {
	const block, blocks = 4 << 10, 64
	for name, c := range map[string]struct {
		options  []vfs.OpenOption
		prefetch bool
		seeks    int
	}{
		"no request": {seeks: 2 * blocks},
		"prefetch":   {prefetch: true, seeks: 2},
		"sequential": {options: []vfs.OpenOption{pebblevfs.SequentialReadsOption}, seeks: 2 * blocks * block / readAhead},
	} {
		fs := New(vfs.NewCrashable())
		var tables []vfs.File
		for _, path := range []string{"a", "b"} {
			if err := vfs.WriteFile(fs, path, make([]byte, blocks*block)); err != nil {
				t.Fatal(err)
			}
			f, err := fs.Open(path, c.options...)
			if err != nil {
				t.Fatal(err)
			}
			tables = append(tables, f)
		}
		fs.Take()
		for i := range 2 * blocks {
			f := tables[i%2]
			var errPrefetch error
			if c.prefetch && i < 2 {
				errPrefetch = f.Prefetch(0, 1<<20)
			}
			if _, err := f.ReadAt(make([]byte, block), int64(i/2*block)); errors.Join(err, errPrefetch) != nil {
				t.Fatal(err, errPrefetch)
			}
		}
		if got, want := fs.Take().Sum(nil), (Counts{Seeks: c.seeks, Read: 2 * blocks * block}); got != want {
			t.Errorf("%s: the merge costs %+v, want %+v", name, got, want)
		}
	}
}
