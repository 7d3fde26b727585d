package vfs

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
)

func attachedPin(t *testing.T, dir string) *Pin {
	t.Helper()
	p := NewPin(OS(), dir, func(path string) { t.Errorf("the device is blamed for %s", path) })
	t.Cleanup(p.Release)
	if err := errors.Join(p.Attach(), p.MakeDir()); err != nil {
		t.Fatal(err)
	}
	return p
}

// TestPinFollowsItsDirectory replaces the directory by an empty one, as a lazy unmount does.
func TestPinFollowsItsDirectory(t *testing.T) {
	dir, moved := filepath.Join(t.TempDir(), "a", "b"), filepath.Join(t.TempDir(), "moved")
	p := attachedPin(t, dir)
	if err := errors.Join(p.Check(), os.Rename(dir, moved), os.Mkdir(dir, 0o700)); err != nil {
		t.Fatal(err)
	}
	lock, err := p.Lock(dir + "/LOCK")
	if err != nil {
		t.Fatal(err)
	}
	defer lock.Close()
	file := dir + "/sub/file"
	err = errors.Join(MkdirAll(p, dir+"/sub/gone"), WriteFile(p, file, []byte("content")), Shorten(p, file, 4), p.Link(file, dir+"/link"), p.RemoveAll(dir+"/sub"))
	if err != nil {
		t.Fatal(err)
	}
	left, _ := os.ReadDir(dir)
	if got, _ := os.ReadFile(moved + "/link"); string(got) != "cont" || len(left) > 0 || !errors.Is(p.Check(), ErrDisplaced) {
		t.Errorf("the file holds %q, the old path has %v, and Check returns %v", got, left, p.Check())
	}
	if _, err := p.Open(file); !errors.Is(err, os.ErrNotExist) || !strings.Contains(err.Error(), file) {
		t.Errorf("the error is %v, want one that names %s", err, file)
	}
	if _, err := attachedPin(t, moved).Lock(moved + "/LOCK"); err == nil {
		t.Error("the process has locked the directory twice")
	}
}

func TestReleaseClosesAbandonedFiles(t *testing.T) {
	dir := t.TempDir()
	p := attachedPin(t, dir)
	f, err := Create(p, dir+"/file")
	if err != nil {
		t.Fatal(err)
	}
	p.Release()
	links, _ := filepath.Glob("/proc/self/fd/*")
	for _, link := range links {
		if target, _ := os.Readlink(link); target == dir || target == dir+"/file" {
			t.Errorf("%s is still open", target)
		}
	}
	if f.SyncData() == nil || WriteFile(p, dir+"/other", nil) == nil || f.Close() != nil {
		t.Error("a call succeeds after the release, or closing the file fails")
	}
}

func TestPinReportsOnlyErrorsOfTheDevice(t *testing.T) {
	causes := map[string]error{"/full": syscall.ENOSPC, "/denied": syscall.EACCES, "/broken": syscall.EIO}
	var reported []string
	p := NewPin(WithErrors(NewCrashable(), func(op Op) error { return causes[op.Path] }), "/", func(path string) { reported = append(reported, path) })
	for name, cause := range causes {
		if _, err := Create(p, name); !errors.Is(err, cause) {
			t.Errorf("creating %s returns %v", name, err)
		}
	}
	if !slices.Equal(reported, []string{"/broken"}) {
		t.Errorf("the device is blamed for %q", reported)
	}
}
