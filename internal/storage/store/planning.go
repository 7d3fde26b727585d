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

// SpaceAt returns the result that [Backend.DiskSpace] would have for a new backend on the disk of an existing directory.
func SpaceAt(fs vfs.FS, dir string) wire.DiskSpace {
	return space.New(fs, dir, defaultReserve, 0).Report()
}
