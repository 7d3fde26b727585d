package store

import (
	"github.com/foci-store/foci/internal/storage/commit"
	"github.com/foci-store/foci/internal/storage/index"
	"github.com/foci-store/foci/internal/storage/space"
)

// Disk holds the resources that a main backend shares with the extra backends in its directory.
type Disk struct {
	space.Pool
	memory     index.Memory
	compacting chan struct{}
	bulk       *commit.Bulk
}

// NewDisk returns a Disk without a size limit.
func NewDisk() *Disk { return &Disk{compacting: make(chan struct{}, 1), bulk: commit.NewBulk()} }

// SetHasDeepQueue sets [commit.Bulk.HasDeepQueue]. Call it before a backend uses the disk.
func (d *Disk) SetHasDeepQueue(f func() bool) { d.bulk.HasDeepQueue = f }
