package fs

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

// TestScriptFollowsOpenFile undoes a rename in a local directory, between the open and the write of the next step. The
// model must accept the write in the opened file, and in no other file.
func TestScriptFollowsOpenFile(t *testing.T) {
	root := newScriptRoot(t)
	s := &script{writer: "a", steps: []step{
		{number: 0, action: create, path: "x/a-file0"},
		{number: 1, action: create, path: "x/a-file1"},
		{number: 2, action: rename, path: "x/a-file0", to: "z/a-file0"},
		{number: 3, action: write, path: "z/a-file0", len: 10},
	}}
	for i := range 3 {
		must(t, s.step(i).perform(root))
	}
	f, err := os.OpenFile(filepath.Join(root, "z/a-file0"), os.O_WRONLY, 0)
	must(t, err)
	must(t, step{action: rename, path: "z/a-file0", to: "x/a-file0"}.perform(root))
	_, err = f.Write(content(3, 10))
	must(t, errors.Join(err, f.Close()))
	got, err := readListing(root, "a")
	must(t, err)
	must(t, s.matchResumed(got, 2, 4))
	got["x/a-file0"], got["x/a-file1"] = got["x/a-file1"], got["x/a-file0"]
	if s.matchResumed(got, 2, 4) == nil {
		t.Error("a write to the wrong file was not noticed")
	}
}

// TestScriptIgnoresRenameOfLinks leaves out a removal in a local directory, so that a later rename joins two links of one file.
func TestScriptIgnoresRenameOfLinks(t *testing.T) {
	root := newScriptRoot(t)
	s := &script{writer: "a", steps: []step{
		{number: 0, action: create, path: "x/a-file0"},
		{number: 1, action: link, path: "x/a-file0", to: "x/a-file1"},
		{number: 2, action: remove, path: "x/a-file1"},
		{number: 3, action: mkdir, path: "x/a-dir0"},
		{number: 4, action: rename, path: "x/a-file0", to: "x/a-file1"},
		{number: 5, action: mkdir, path: "x/a-dir1"},
	}}
	for _, i := range []int{0, 1, 3, 4, 5} {
		must(t, s.step(i).perform(root))
	}
	got, err := readListing(root, "a")
	must(t, err)
	must(t, s.matchResumed(got, 2, 6))
}

// newScriptRoot returns a local directory in which a script can run.
func newScriptRoot(t *testing.T) string {
	root := t.TempDir()
	for _, dir := range scriptDirs {
		must(t, os.MkdirAll(filepath.Join(root, dir), 0o755))
	}
	return root
}

// TestScriptDetectsLosses checks the model against a local directory. It must accept exactly the
// steps that were performed, and must notice a missing write.
func TestScriptDetectsLosses(t *testing.T) {
	root, s := newScriptRoot(t), newScript("a", 1)
	performed := 0
	for ; performed < 300 || s.step(performed).action != write; performed++ {
		must(t, s.step(performed).perform(root))
	}
	got, err := readListing(root, "a")
	must(t, err)
	_, err = s.match(got, performed, performed)
	must(t, err)
	if _, err := s.match(got, performed+1, performed+1); err == nil {
		t.Error("a lost write was not noticed")
	}
	if s.matchResumed(got, performed+1, performed+1) == nil {
		t.Error("a write that was lost after the takeover was not noticed")
	}
}
