package store

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/storetest"
)

// faultDir is a backend's directory on the disk.
type faultDir struct {
	t    *testing.T
	path string
	m    *storetest.Model
	log  *warnings
	// cached lets the index cache its blocks, which is faster but hides faults of the index's own files.
	cached bool
	// unknown holds the puts that failed with ReadOnly. Such a record may be in the log after a restart.
	unknown []record.Record
}

// warnings counts what is logged as a warning or an error.
type warnings struct {
	slog.Handler
	n atomic.Int64
}

func (w *warnings) Enabled(_ context.Context, l slog.Level) bool { return l >= slog.LevelWarn }

func (w *warnings) Handle(context.Context, slog.Record) error { w.n.Add(1); return nil }

func (w *warnings) WithAttrs([]slog.Attr) slog.Handler { return w }

func (w *warnings) WithGroup(string) slog.Handler { return w }

func (d *faultDir) options() Options {
	o := testOptions(storetest.Unsynced(vfs.OS())) // These tests inject faults, not crashes.
	o.Dir, o.SegmentBytes = d.path, 2*minSegmentBytes
	o.Logger = slog.New(d.log)
	if d.cached {
		o.CacheBytes = 4 * mib
	}
	return o
}

// puts stores some records, of which each needs its place in the log.
func (d *faultDir) puts(b *Backend, from, n int) {
	for i := from; i < from+n; i++ {
		stores(d.t, b, d.m, storetest.Record(record.OpPut, fmt.Sprint("key ", i%7), int64(i+1), bytes.Repeat([]byte{byte(i + 1)}, 700), nil))
	}
}

// files are the contents of all files. The newest segment is called so.
func (d *faultDir) files() map[string][]byte {
	d.t.Helper()
	files := map[string][]byte{}
	newest := ""
	err := filepath.WalkDir(d.path, func(path string, e os.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		name, err := filepath.Rel(d.path, path)
		if err != nil {
			return err
		}
		if strings.HasSuffix(name, ".seg") {
			newest = max(newest, name)
		}
		content, err := os.ReadFile(path)
		if errors.Is(err, fs.ErrNotExist) {
			return nil // the index of a running node removes files that it has replaced
		}
		if strings.HasSuffix(name, ".seg") {
			content = withoutZerosAhead(content)
		}
		files[name] = content
		return err
	})
	if err != nil {
		d.t.Fatal(err)
	}
	return files
}

// kindOf is the row of a file.
func kindOf(name, newest string) string {
	if name == newest {
		name = "segments/newest"
	}
	for _, k := range fileKinds {
		if k.name.MatchString(name) {
			return k.row
		}
	}
	return ""
}

// find returns the last file of a kind.
func (d *faultDir) find(row string, files map[string][]byte) string {
	newest, found := "", ""
	for name := range files {
		if strings.HasSuffix(name, ".seg") {
			newest = max(newest, name)
		}
	}
	for name := range files {
		k := kindOf(name, newest)
		if k == "" {
			d.t.Fatalf("%s is a file of an unknown kind", name)
		}
		if k == row {
			found = max(found, name)
		}
	}
	return found
}

// withoutZerosAhead is a segment up to the end of its records, or a few bytes behind it: the last
// one may end with zeros, too.
func withoutZerosAhead(b []byte) []byte {
	end := len(bytes.TrimRight(b, "\x00"))
	return b[:min(len(b), (end+7)/8*8)]
}

// harm does a fault to a file, in place. It reports false when that changes nothing.
func (d *faultDir) harm(name string, how func(now, before []byte) []byte, now, before []byte) bool {
	d.t.Helper()
	path := filepath.Join(d.path, name)
	if how == nil {
		if err := os.Remove(path); err != nil {
			d.t.Fatal(err)
		}
		return true
	}
	b := how(now, before)
	if b == nil || bytes.Equal(b, now) {
		return false
	}
	if err := os.WriteFile(path, b, 0o600); err != nil {
		d.t.Fatal(err)
	}
	return true
}

// open opens the backend and says what is served. It may return no backend.
func (d *faultDir) open() (*Backend, string) {
	d.t.Helper()
	d.log.n.Store(0)
	b, err := Open(d.options())
	if err != nil {
		if k := foci.KindOf(err); k != foci.Corrupt && k != foci.Denied {
			d.t.Errorf("refused with %v", err)
		}
		return nil, "refused"
	}
	for _, r := range d.unknown {
		if b.reader.NotReady() != nil {
			break
		}
		if state, err := b.Have(r.ID, r.Version, r.Hash, record.Shard{}); err == nil && state == wire.HaveStored {
			if _, err := d.m.Add(r); err != nil {
				d.t.Fatal(err)
			}
		}
	}
	return b, d.served(b)
}

// served says how a backend answers. An answer must be right or an error.
func (d *faultDir) served(b *Backend) string {
	d.t.Helper()
	if b.reader.NotReady() != nil {
		return "not ready"
	}
	bad := false
	classifier := func(what string, right bool, err error) {
		d.t.Helper()
		switch {
		case err != nil && foci.KindOf(err) == foci.Corrupt:
			bad = true
		case err != nil || !right:
			d.t.Errorf("%s: a wrong answer, %v", what, err)
		}
	}
	for id, log := range d.m.Logs {
		v, _, err := b.Query(id, wire.MaxInline)
		classifier("query", v == log.ReplicaState(), err)
		for _, r := range log.From(foci.Version{}) {
			state, err := b.Have(id, r.Version, r.Hash, record.Shard{})
			classifier("have", state == wire.HaveStored, err)
			rep, body, err := b.Fetch(&wire.Fetch{ID: id, From: r.Version, To: r.Version, MaxBytes: foci.MaxPayload}, nil)
			classifier("fetch", len(rep.Entries) == 1 && bytes.Equal(body, r.Payload), err)
		}
	}
	if err := storetest.Compare(b, d.m); err != nil {
		classifier("compare", false, err)
	}
	if tree, _ := b.Sums(0).Tree(); tree != nil && !bad {
		classifier("sums", true, sumsDiffer(b, tree))
	}
	switch {
	case bad:
		return "corrupt"
	case d.log.n.Load() > 0:
		return "repaired"
	default:
		return "served"
	}
}

func (d *faultDir) copyOf(path string) *faultDir {
	d.t.Helper()
	c := &faultDir{t: d.t, path: d.t.TempDir(), m: storetest.NewModel(), log: new(warnings), cached: d.cached}
	if err := os.CopyFS(c.path, os.DirFS(path)); err != nil {
		d.t.Fatal(err)
	}
	for _, log := range d.m.Logs {
		for _, r := range log.From(foci.Version{}) {
			if _, err := c.m.Add(r); err != nil {
				d.t.Fatal(err)
			}
		}
	}
	return c
}
