package store

import (
	"github.com/foci-store/foci/internal/storage/index"
	"github.com/foci-store/foci/internal/storage/space"
)

// Disk holds the resources that a main backend shares with the extra backends in its directory.
type Disk struct {
	space.Pool
	memory     index.Memory
	compacting chan struct{}
}

// NewDisk returns a Disk without a size limit.
func NewDisk() *Disk { return &Disk{compacting: make(chan struct{}, 1)} }
