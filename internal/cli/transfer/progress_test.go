package transfer

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"
)

// TestProgress: parts that are read again count once, and a file that failed does not count.
func TestProgress(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, make([]byte, 100), 0o600); err != nil {
		t.Fatal(err)
	}
	f, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	var p Progress
	is := func(moved, size int64) {
		t.Helper()
		if p.Moved() != moved || p.Size() != size {
			t.Fatalf("%d of %d bytes, want %d of %d", p.Moved(), p.Size(), moved, size)
		}
	}
	first := p.begin(f, 100)
	for range 2 {
		if _, err := first.ReadAt(make([]byte, 40), 20); err != nil {
			t.Fatal(err)
		}
		is(60, 100)
	}
	first.end(errors.New("busy"))
	is(0, 0)
	again := p.begin(f, 100)
	if _, err := io.Copy(io.Discard, again.reader()); err != nil {
		t.Fatal(err)
	}
	again.end(nil)
	is(100, 100)
}
