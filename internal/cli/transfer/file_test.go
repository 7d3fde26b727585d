package transfer

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/buckets/objmeta"
	"github.com/foci-store/foci/internal/protocol/record"
)

// fixedModes is a file system that refuses every change of permissions, as FAT does.
type fixedModes struct{ workingFolder }

func (fixedModes) Chmod(string, fs.FileMode) error { return fs.ErrPermission }

func TestRefusedModeMattersOnlyIfItDiffers(t *testing.T) {
	path := filepath.Join(t.TempDir(), "f")
	if err := os.WriteFile(path, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for mode, want := range map[fs.FileMode]error{0o600: nil, 0o700: fs.ErrPermission} {
		if err := (attributes{mode: mode, hasMode: true}).apply(fixedModes{}, path); !errors.Is(err, want) {
			t.Errorf("setting %v: %v, want %v", mode, err, want)
		}
	}
}

// putClock records when an upload starts to read its file.
type putClock struct {
	Objects
	at time.Time
}

func (p *putClock) Put(context.Context, foci.Name, *os.File, int64, objmeta.Attributes) (int64, error) {
	p.at = time.Now()
	return 0, nil
}

// On a file system that stores whole seconds, a write right after the upload would keep the file's time.
func TestUploadWaitsUntilAWriteWouldChangeTheTime(t *testing.T) {
	path := filepath.Join(t.TempDir(), "f")
	for _, c := range []struct {
		size      int64
		age, want time.Duration
	}{
		{foci.MaxPayload + 1, 0, 2 * time.Second},
		{foci.MaxPayload + 1, 5 * time.Millisecond, 15 * time.Millisecond},
		{foci.MaxPayload + 1, time.Minute, 0},
		{foci.MaxPayload + 1, -time.Hour, 0},
		{record.MinCoded + 1, 0, 2 * time.Second}, // In a bucket with erasure coding, this file is large.
		{record.MinCoded, 0, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			began, store := time.Now(), new(putClock)
			if err := errors.Join(os.WriteFile(path, nil, 0o600), os.Truncate(path, c.size), os.Chtimes(path, began, began.Add(-c.age))); err != nil {
				t.Fatal(err)
			}
			if _, err := upload(store)(t.Context(), job{path: path}); err != nil || store.at.Sub(began) != c.want {
				t.Errorf("%+v: the upload starts after %v: %v", c, store.at.Sub(began), err)
			}
		})
	}
}
