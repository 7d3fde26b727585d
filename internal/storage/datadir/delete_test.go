package datadir

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/storage/vfs"
)

func TestEmptyDeletesOnlyItsClosedBackend(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	fs, dir, id := vfs.OS(), t.TempDir(), foci.BackendID{1}
	lock, err := Lock(fs, dir)
	check(err)
	check(identity{Format: formatCurrent, Backend: id}.write(fs, filepath.Join(dir, IdentityFile)))
	check(os.WriteFile(filepath.Join(dir, "index.html"), nil, 0o600))
	if err := Empty(fs, dir, id); foci.KindOf(err) != foci.Busy {
		t.Errorf("an open backend gives the error %v", err)
	}
	check(lock.Close())
	check(Delete(fs, dir, foci.BackendID{2}))
	if Held(fs, dir) != id {
		t.Fatal("the backend was deleted too early, or in place of another backend")
	}
	check(Delete(fs, dir, id))
	if names, err := fs.List(dir); !slices.Equal(names, []string{"index.html"}) {
		t.Errorf("the directory holds %v: %v", names, err)
	}
}
