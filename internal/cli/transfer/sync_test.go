package transfer

import (
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/foci-store/foci"
)

// write makes the files of a folder; a text of "-" removes one.
func write(t *testing.T, dir string, files map[string]string) {
	t.Helper()
	for name, text := range files {
		path := filepath.Join(dir, name)
		err := os.MkdirAll(filepath.Dir(path), 0o755)
		if err == nil && text == "-" {
			err = os.Remove(path)
		} else if err == nil {
			err = os.WriteFile(path, []byte(text), 0o644)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

// run runs a copy and returns what it did, one sorted line for each file.
func run(t *testing.T, o Options) (Summary, []string) {
	t.Helper()
	o.Parallel = 4
	c, err := New(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	var did []string
	sum, _ := c.Run(t.Context(), func(e Event) {
		what := "copy"
		switch {
		case e.Err != nil:
			what = "fail"
		case e.Skipped != "":
			what = "skip"
		case e.Removed:
			what = "remove"
		}
		did = append(did, what+" "+filepath.Base(e.Path))
	})
	slices.Sort(did)
	return sum, did
}

func want(t *testing.T, when string, did []string, want ...string) {
	t.Helper()
	if !slices.Equal(did, want) {
		t.Errorf("%s: %q, want %q", when, did, want)
	}
}

// TestSync copies what differs, in both directions, and removes what only the target has when
// asked to. The names are in the order of keys, which is not that of folders.
func TestSync(t *testing.T) {
	dir, store := t.TempDir(), newMemory()
	write(t, dir, map[string]string{"a.txt": "2", "a/b-not": "3", "d/e": "4", "d-e": "5", "z": "6"})
	up := Options{Objects: store, From: Place{Path: dir}, To: Place{Remote: true, Bucket: "bkt", Key: "in"}, Sync: true}
	_, did := run(t, up)
	want(t, "first", did, "copy a.txt", "copy b-not", "copy d-e", "copy e", "copy z")
	sum, did := run(t, up)
	want(t, "again", did)
	if sum.Same != 5 {
		t.Errorf("%+v", sum)
	}
	write(t, dir, map[string]string{"a.txt": "9", "d/e": "-", "new": "7"})
	up.DryRun, up.Delete = true, true
	_, did = run(t, up)
	want(t, "dry", did, "copy a.txt", "copy new", "remove e")
	if store.content[foci.Name{Bucket: "bkt", Key: "in/d/e"}] != "4" {
		t.Error("a dry run changed something")
	}
	up.DryRun, up.Delete = false, false
	_, did = run(t, up)
	want(t, "without delete", did, "copy a.txt", "copy new")
	up.Delete = true
	_, did = run(t, up)
	want(t, "with delete", did, "remove e")

	back := filepath.Join(t.TempDir(), "back")
	down := Options{Objects: store, From: up.To, To: Place{Path: back}, Sync: true, Delete: true, DryRun: true}
	if _, did = run(t, down); len(did) != 5 {
		t.Errorf("%q", did)
	}
	if _, err := os.Stat(back); !errors.Is(err, fs.ErrNotExist) {
		t.Error("a dry run made the target")
	}
	down.DryRun = false
	run(t, down)
	write(t, back, map[string]string{"z": "other", "own": "x", "a/own": "y", "d-e": "-"})
	if err := os.Symlink("/etc/passwd", filepath.Join(back, "link")); err != nil {
		t.Fatal(err)
	}
	_, did = run(t, down)
	want(t, "down", did, "copy d-e", "copy z", "remove own", "remove own")
	if text, err := os.ReadFile(filepath.Join(back, "z")); err != nil || string(text) != "6" {
		t.Errorf("z is %q, %v", text, err)
	}
}

// A folder without files may be the mount point of an absent disk, so it must not empty the target.
func TestSyncFromEmptyFolder(t *testing.T) {
	filter, err := ParseFilter(nil, []string{".DS_Store"})
	if err != nil {
		t.Fatal(err)
	}
	for name, fill := range map[string]func(dir string){
		"no entries": func(string) {},
		"empty folders": func(dir string) {
			write(t, dir, map[string]string{"disk1/a": "1"})
			write(t, dir, map[string]string{"disk1/a": "-"})
		},
		"excluded file": func(dir string) { write(t, dir, map[string]string{".DS_Store": "1"}) },
	} {
		dir, store := t.TempDir(), newMemory()
		fill(dir)
		o := Options{Objects: store, From: Place{Path: dir}, To: Place{Remote: true, Bucket: "bkt"}, Sync: true, Delete: true, Filter: filter}
		_, did := run(t, o)
		want(t, name+", and an empty target", did)

		store.content[foci.Name{Bucket: "bkt", Key: "photo"}] = "only copy"
		for _, o.DryRun = range []bool{false, true} {
			if _, err := New(t.Context(), o); foci.KindOf(err) != foci.NotFound {
				t.Errorf("%s: the error is %v, want NotFound", name, err)
			}
		}
		o.DryRun, o.Delete = false, false
		_, did = run(t, o)
		want(t, name+", without delete", did)

		o.Delete = true
		write(t, dir, map[string]string{"z/deep/new": "1"})
		_, did = run(t, o)
		want(t, name+", and one file", did, "copy new", "remove photo")
	}
}

// TestSyncOfWhatCannotBeRead: a folder that cannot be read is not taken for an empty one.
func TestSyncOfWhatCannotBeRead(t *testing.T) {
	source := func(yield func(job) bool) {
		for _, j := range []job{{rel: "a"}, {path: "d", err: errors.New("cannot be read")}, {rel: "f"}} {
			if !yield(j) {
				return
			}
		}
	}
	target := func(yield func(job) bool) {
		for _, rel := range []string{"0", "a", "d/e", "g"} {
			if !yield(job{rel: rel}) {
				return
			}
		}
	}
	var extra []string
	for j := range merge(source, target, true) {
		if j.extra {
			extra = append(extra, j.rel)
		}
	}
	want(t, "removed", extra, "0")

	lost := func(yield func(job) bool) { yield(job{err: errors.New("the listing failed")}) }
	for j := range merge(source, lost, true) {
		if j.err == nil {
			t.Errorf("%+v, although nobody knows what the target has", j)
		}
	}
}

func TestWithin(t *testing.T) {
	store := newMemory()
	for _, key := range []string{"a/1", "a/d/2", "b"} {
		store.content[foci.Name{Bucket: "bkt", Key: key}] = key
	}
	place := func(s string) Place {
		p, err := ParsePlace(Scheme + s)
		if err != nil {
			t.Fatal(err)
		}
		return p
	}
	_, did := run(t, Options{Objects: store, From: place("bkt/a"), To: place("other/x"), Recursive: true})
	want(t, "copy", did, "copy 1", "copy 2")
	_, did = run(t, Options{Objects: store, From: place("bkt/a"), To: place("bkt/c"), Recursive: true, Move: true})
	want(t, "move", did, "copy 1", "copy 2")
	_, did = run(t, Options{Objects: store, From: place("bkt/b"), To: place("bkt/c/"), Move: true})
	want(t, "move one", did, "copy b")
	var keys []string
	for n := range maps.Keys(store.content) {
		keys = append(keys, n.String())
	}
	slices.Sort(keys)
	want(t, "left", keys, "bkt/c/1", "bkt/c/b", "bkt/c/d/2", "other/x/1", "other/x/d/2")
	for _, o := range []Options{
		{From: place("bkt/c"), To: place("bkt/c/in"), Recursive: true},
		{From: place("bkt/c/1"), To: place("bkt/c/1")},
		{From: place("bkt/c/1"), To: place("bkt/c/")},
		{From: place("bkt/c"), To: Place{Path: "x"}, Move: true},
		{From: Place{Path: "x"}, To: Place{Path: "y"}},
		{From: place("bkt/c"), To: place("bkt/c"), Sync: true},
		{From: place("bkt/c"), To: place("bkt/c/d"), Sync: true, Past: true},
		{From: place("bkt/c/d"), To: place("bkt/c"), Sync: true},
	} {
		o.Objects = store
		var bad *ArgumentError
		if _, err := New(t.Context(), o); !errors.As(err, &bad) {
			t.Errorf("%+v to %+v: %v", o.From, o.To, err)
		}
	}
	if _, err := New(t.Context(), Options{Objects: store, From: place("bkt/none"), To: place("bkt/d"), Recursive: true}); foci.KindOf(err) != foci.NotFound || !strings.Contains(err.Error(), "no key") {
		t.Error(err)
	}
}
