package store

import (
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/reads"
	"github.com/foci-store/foci/internal/storage/space"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// defaultReserve is the default of [Options.ReserveBytes].
const defaultReserve = 64 * mib

// SizeSample describes a random sample of a bucket's live records.
type SizeSample = reads.SizeSample

// SpaceAt measures the disk that holds an existing directory. It returns what [Backend.DiskSpace] would return for a
// new backend on that disk.
func SpaceAt(fs vfs.FS, dir string) wire.DiskSpace {
	return space.New(fs, dir, defaultReserve, 0).Report()
}
