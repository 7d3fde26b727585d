package promises

import (
	"errors"
	"syscall"
	"testing"

	pebblevfs "github.com/cockroachdb/pebble/v2/vfs"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/paxos/promise"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// fullDisk has no room for a new file.
type fullDisk struct{ vfs.FS }

func (fullDisk) Create(string, pebblevfs.DiskWriteCategory) (vfs.File, error) {
	return nil, syscall.ENOSPC
}

func TestFullDiskIsReportedAsFull(t *testing.T) {
	t.Parallel()
	p, err := Load(fullDisk{pebblevfs.NewMem()}, "backend", func() int64 { return 1 })
	if err != nil {
		t.Fatal(err)
	}
	if err := p.persist(&promise.Update{Ceiling: 1}); !errors.Is(err, foci.ErrNoSpace) {
		t.Errorf("got %v, want ErrNoSpace", err)
	}
}
