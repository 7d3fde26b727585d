package fusefs

import (
	"github.com/hanwen/go-fuse/v2/fuse"

	"github.com/foci-store/foci/internal/core/mount"
)

// inoOf returns the inode that has a node ID. The two numbers differ only for a mounted subdirectory, because the
// root of a mount has a fixed ID.
func (fs *fileSystem) inoOf(nodeID uint64) mount.Ino {
	if nodeID == fuse.FUSE_ROOT_ID {
		return fs.volume.Root()
	}
	return mount.Ino(nodeID)
}

// nodeID is the inverse of inoOf.
func (fs *fileSystem) nodeID(ino mount.Ino) uint64 {
	if ino == fs.volume.Root() {
		return fuse.FUSE_ROOT_ID
	}
	return uint64(ino)
}
