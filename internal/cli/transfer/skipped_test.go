package transfer

import (
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/foci-store/foci"
)

// TestSyncKeepsObjectsBehindALink replaces a folder with a link. The key photos.txt sorts between the link and its files.
func TestSyncKeepsObjectsBehindALink(t *testing.T) {
	for _, include := range [][]string{nil, {"*.jpg"}} {
		dir, disk, store := t.TempDir(), t.TempDir(), newMemory()
		write(t, dir, map[string]string{"a.jpg": "1", "photos.jpg": "2", "photos/1.jpg": "3", "photos/deep/2.jpg": "4", "photos2/3.jpg": "5"})
		filter, err := ParseFilter(include, nil)
		o := Options{Objects: store, From: Place{Path: dir}, To: Place{Remote: true, Bucket: "bkt"}, Sync: true, Delete: true, Filter: filter}
		run(t, o)
		write(t, dir, map[string]string{"photos.jpg": "-", "photos2/3.jpg": "-"})
		from, to := filepath.Join(dir, "photos"), filepath.Join(disk, "photos")
		if err := errors.Join(err, os.Rename(from, to), os.Symlink(to, from)); err != nil {
			t.Fatal(err)
		}
		run(t, o)
		var keys []string
		for n := range maps.Keys(store.content) {
			keys = append(keys, n.Key)
		}
		slices.Sort(keys)
		want(t, "the remaining keys", keys, "a.jpg", "photos/1.jpg", "photos/deep/2.jpg")
	}
}

// TestSyncRemovesNothingBelowAFailedKey covers the syncs from the store, where a key can fail because its history is gone.
func TestSyncRemovesNothingBelowAFailedKey(t *testing.T) {
	gone := foci.Errorf(foci.Gone, "the history is gone")
	source := []job{{rel: "a", err: gone}, {rel: "a-b", skip: "not a regular file"}, {rel: "a/kept"}, {rel: "d/", err: gone}, {rel: "f"}}
	var target []job
	for _, rel := range []string{"a", "a-b/x", "a-c", "a/kept", "a/x", "a/y", "ab", "d/", "d/x", "e", "f/x"} {
		target = append(target, job{rel: rel})
	}
	var removed []string
	for j := range merge(slices.Values(source), slices.Values(target), true) {
		if j.extra {
			removed = append(removed, j.rel)
		}
	}
	want(t, "removed", removed, "a-c", "ab", "e", "f/x")
}

// TestSyncRemovesNothingBelowAnUnreadableFile replaces two folders with files, of which one cannot be opened.
func TestSyncRemovesNothingBelowAnUnreadableFile(t *testing.T) {
	dir := t.TempDir()
	write(t, dir, map[string]string{"good": "1"})
	info, err := os.Stat(filepath.Join(dir, "good"))
	if err != nil {
		t.Fatal(err)
	}
	source := []job{{rel: "bad", path: filepath.Join(dir, "bad"), file: info}, {rel: "good", path: filepath.Join(dir, "good"), file: info}}
	var removed []string
	for j := range merge(slices.Values(source), slices.Values([]job{{rel: "bad/x"}, {rel: "good/x"}}), true) {
		if j.extra {
			removed = append(removed, j.rel)
		}
	}
	want(t, "removed", removed, "good/x")
}
