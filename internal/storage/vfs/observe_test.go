package vfs

import (
	"errors"
	"io"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/core/diskhealth"
)

// recorder is an Observer for one goroutine.
type recorder struct {
	ops  []diskhealth.Op
	open int
}

func (r *recorder) Begin(c diskhealth.Call) diskhealth.Ticket {
	r.ops, r.open = append(r.ops, c.Op), r.open+1
	return 0
}

func (r *recorder) End(diskhealth.Ticket) { r.open-- }

// TestObserveSeesEveryCall includes the writes that use the descriptor of a real file directly.
func TestObserveSeesEveryCall(t *testing.T) {
	var r recorder
	dir := t.TempDir()
	fs := WaitForSpace(Observe(OS(), &r), time.Second)
	f, err := Create(fs, filepath.Join(dir, "file"))
	if err != nil {
		t.Fatal(err)
	}
	parts := func() [][]byte { return [][]byte{make([]byte, Page), make([]byte, Page)} }
	for _, c := range []struct {
		name string
		op   diskhealth.Op
		call func() error
	}{
		{"WriteAll", diskhealth.Write, func() error { return WriteAll(f, parts()) }},
		{"Direct", diskhealth.Write, func() error { _, err := new(Direct).Append(f, 2*Page, parts()); return err }},
		{"SyncData", diskhealth.Sync, f.SyncData},
		{"ReadAt", diskhealth.Read, func() error { _, err := f.ReadAt(make([]byte, 1), 0); return err }},
		{"ReadAt at the end", diskhealth.Read, func() error { _, err := f.ReadAt(make([]byte, 1), 1<<20); return err }},
		{"Free", diskhealth.Read, func() error { _, err := fs.GetDiskUsage(dir); return err }},
		{"Close", diskhealth.Write, f.Close},
		{"Remove", diskhealth.Write, func() error { return fs.Remove(filepath.Join(dir, "file")) }},
	} {
		r.ops = nil
		if err := c.call(); err != nil && !errors.Is(err, io.EOF) {
			t.Fatalf("%s: %v", c.name, err)
		}
		if !slices.Contains(r.ops, c.op) || r.open != 0 {
			t.Errorf("%s: observed %v with %d calls still open, want a %v", c.name, r.ops, r.open, c.op)
		}
	}
}
