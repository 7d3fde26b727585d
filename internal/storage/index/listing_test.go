package index

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/storage/vfs"
)

func testOptions(fs vfs.FS) *Options {
	return &Options{
		FS: fs, Dir: "/backend", Backend: foci.BackendID{1}, CacheBytes: 1 << 20, MemTableBytes: 64 << 10,
		Logger: slog.New(slog.DiscardHandler),
	}
}

func openTest(t testing.TB, o *Options) *Index {
	t.Helper()
	x, err := Open(o, vfs.WaitForSpace(o.FS, time.Millisecond))
	if err == nil {
		err = x.Settle()
	}
	if err != nil {
		t.Fatal(err)
	}
	return x
}

// commit commits what fn does.
func commit(t testing.TB, x *Index, fn func(*Rows) error) {
	t.Helper()
	rows := x.NewRows()
	err := fn(rows)
	if err == nil {
		err = rows.Commit()
	}
	if err != nil {
		t.Fatal(err)
	}
	_ = rows.Close()
}

// single is the summary of an object with one record.
func single(op record.Op, i int) *Summary {
	s := &Summary{Total: 1, Sole: true}
	s.Entry = record.Entry{Version: foci.Version{Time: int64(i) + 1, Nonce: 7}, Op: op, Hash: record.Hash{byte(i), 9}}
	if op != record.OpRemove {
		s.Entry.Size, s.Entry.Length = uint64(i), uint32(i)
	}
	s.ReplicaState, _ = derived(&s.Entry)
	return s
}

// TestKeys lists a bucket with and without a delimiter, from different keys on,
// and goes on behind a common prefix or within it.
func TestKeys(t *testing.T) {
	x := openTest(t, testOptions(vfs.NewCrashable()))
	defer x.Close()
	keys := []string{"a", "a/", "a/b", "a/b/c", "a/c", "a0", "b//x", "b//y", "b/z", "c", "ü/1", "ü/2"}
	commit(t, x, func(r *Rows) error {
		for i, key := range keys {
			for _, bucket := range []string{"aaa", "bbb", "bbbb"} {
				if err := r.SetName(foci.Name{Bucket: bucket, Key: key}, single(record.OpPut, i)); err != nil {
					return err
				}
			}
		}
		return nil
	})
	for _, c := range []struct {
		r    Range
		step Step // at a common prefix
		most int
		want string
	}{
		{Range{}, Next, 99, "a a/ a/b a/b/c a/c a0 b//x b//y b/z c ü/1 ü/2"},
		{Range{}, Skip, 3, "a a/ a/b"},
		{Range{Prefix: "a/"}, Next, 99, "a/ a/b a/b/c a/c"},
		{Range{After: "a/b/c"}, Next, 3, "a/c a0 b//x"},
		{Range{Prefix: "b", After: "a"}, Next, 2, "b//x b//y"},
		{Range{Prefix: "b", After: "c"}, Next, 99, ""},
		{Range{Delimiter: "/"}, Skip, 99, "a [a/]a/ a0 [b/]b//x c [ü/]ü/1"},
		{Range{Delimiter: "/"}, Next, 5, "a [a/]a/ [a/]a/b [a/]a/b/c [a/]a/c"},
		{Range{Delimiter: "/", After: "a/b"}, Skip, 2, "[a/]a/b/c a0"},
		{Range{Delimiter: "/", After: "a/\xff"}, Skip, 2, "a0 [b/]b//x"},
		{Range{Delimiter: "/", Prefix: "a/"}, Skip, 99, "a/ a/b [a/b/]a/b/c a/c"},
		{Range{Delimiter: "//"}, Skip, 99, "a a/ a/b a/b/c a/c a0 [b//]b//x b/z c ü/1 ü/2"},
		{Range{Delimiter: "/", Prefix: "ü"}, Skip, 99, "[ü/]ü/1"},
	} {
		c.r.Bucket = "bbb"
		var got []string
		err := x.Keys(c.r, func(l *Listing) Step {
			s := l.Key
			if l.Prefix != "" {
				s = "[" + l.Prefix + "]" + s
			}
			if got = append(got, s); len(got) == c.most {
				return Stop
			}
			return c.step
		})
		if err != nil || strings.Join(got, " ") != c.want {
			t.Errorf("%+v, step %d: %q, want %q, %v", c.r, c.step, got, c.want, err)
		}
	}
}

// TestTags: a listing shows size, time and hash of content that is one record, and
// the vote of every object.
func TestTags(t *testing.T) {
	x := openTest(t, testOptions(vfs.NewCrashable()))
	defer x.Close()
	put, removed, grown, chunked := single(record.OpPut, 5), single(record.OpRemove, 6), single(record.OpPut, 7), single(record.OpPut, 8)
	grown.Total, grown.Sole, grown.ReplicaState.Count = 2, false, 2
	chunked.Entry.Manifest, chunked.Entry.Length = true, 45
	older := single(record.OpPut, 9) // after it came a record of its history
	older.Total = 3
	named := map[string]*Summary{"put": put, "removed": removed, "grown": grown, "chunked": chunked, "older": older}
	commit(t, x, func(r *Rows) error {
		for key, s := range named {
			if err := r.SetName(foci.Name{Bucket: "bbb", Key: key}, s); err != nil {
				return err
			}
		}
		return nil
	})
	want := map[string]Tag{
		"put":     {true, Whole, 5, 6, record.Hash{5, 9}},
		"chunked": {true, Chunked, 8, 9, record.Hash{8, 9}},
		"older":   {true, Whole, 9, 10, record.Hash{9, 9}},
		"removed": {}, "grown": {},
	}
	err := x.Keys(Range{Bucket: "bbb"}, func(l *Listing) Step {
		if w, ok := want[l.Key]; !ok || l.Tag != w || l.ReplicaState != named[l.Key].ReplicaState {
			t.Errorf("%s is listed as %+v, want %+v and %+v", l.Key, l, w, named[l.Key].ReplicaState)
		}
		delete(want, l.Key)
		return Next
	})
	if err != nil || len(want) != 0 {
		t.Errorf("%v; not listed: %v", err, want)
	}
}

// TestDeletedRows: what is deleted is not found and not listed.
func TestDeletedRows(t *testing.T) {
	x := openTest(t, testOptions(vfs.NewCrashable()))
	defer x.Close()
	name := func(i int) foci.Name { return foci.Name{Bucket: "bbb", Key: fmt.Sprint(i)} }
	commit(t, x, func(r *Rows) error {
		for i := range 3 {
			id, s := foci.ObjectID(name(i)), single(record.OpPut, i)
			if err := fullRows(r, name(i), &id, s); err != nil {
				return err
			}
		}
		return nil
	})
	gone := foci.ObjectID(name(1))
	v := single(record.OpPut, 1).Entry.Version
	commit(t, x, func(r *Rows) error {
		for _, err := range []error{r.DeleteName(name(1)), r.DeleteObject(&gone), r.DeleteVersion(&gone, v)} {
			if err != nil {
				return err
			}
		}
		return nil
	})
	var keys []string
	err := x.Keys(Range{Bucket: "bbb"}, func(l *Listing) Step {
		keys = append(keys, l.Key)
		return Next
	})
	if err != nil || !slices.Equal(keys, []string{"0", "2"}) {
		t.Errorf("listed are %q, %v", keys, err)
	}
	if _, ok, err := x.Object(&gone); ok || err != nil {
		t.Errorf("the object has a row: %v, %v", ok, err)
	}
	if _, ok, err := x.Version(&gone, v); ok || err != nil {
		t.Errorf("the version has a row: %v, %v", ok, err)
	}
	if _, ok, err := x.Object(ptr(foci.ObjectID(name(2)))); !ok || err != nil {
		t.Errorf("another object has none: %v", err)
	}
}

func ptr[T any](v T) *T { return &v }

func fullRows(r *Rows, n foci.Name, id *foci.ID, s *Summary) error {
	if err := r.SetName(n, s); err != nil {
		return err
	}
	if err := r.SetVersion(id, &s.Placed); err != nil {
		return err
	}
	return r.SetObject(id, n, s)
}

// TestAfterBehindThePrefix: no key of a prefix is after one that is behind it. Pebble must
// not be asked for such a range, which ends before it begins.
func TestAfterBehindThePrefix(t *testing.T) {
	x := openTest(t, testOptions(vfs.NewCrashable()))
	defer x.Close()
	commit(t, x, func(rows *Rows) error {
		s := &Summary{Total: 1, ReplicaState: record.ReplicaState{Base: foci.Version{Time: 1}, BaseOp: record.OpPut, Count: 1}}
		for _, key := range []string{"a/1", "b", "c"} {
			if err := rows.SetName(foci.Name{Bucket: "bucket", Key: key}, s); err != nil {
				return err
			}
		}
		return nil
	})
	if err := x.Flush(); err != nil {
		t.Fatal(err)
	}
	for after, want := range map[string]int{"": 1, "a/": 1, "a/1": 0, "b": 0} {
		n := 0
		err := x.Keys(Range{Bucket: "bucket", Prefix: "a/", After: after}, func(*Listing) Step { n++; return Next })
		if err != nil || n != want {
			t.Errorf("after %q: %d keys, want %d; %v", after, n, want, err)
		}
	}
}
