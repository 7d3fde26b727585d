package focifs

import "github.com/foci-store/foci/internal/core/mount"

// CreateSnapshot takes a snapshot of the whole file system and returns its name. An empty name selects the current
// time in UTC. The snapshot includes the completed writes of all mounts, which pause briefly. If a mount does
// not respond, the call waits until that mount returns or is recovered, which takes at most 30 lease TTLs.
//
// The error matches [io/fs.ErrExist] if the name is in use, and [errors.ErrUnsupported] while the file system has
// format 1. The nodes upgrade that format automatically. If the view's context ends during the call, the snapshot may
// still be taken.
func (f *FS) CreateSnapshot(name string) (string, error) {
	if err := f.ctx.Err(); err != nil {
		return "", err
	}
	s, err := f.volume.TakeSnapshot(f.ctx, mount.SnapshotRequest{Name: name})
	return s.Name, cause(err)
}

// RemoveSnapshot removes a snapshot and frees the space that only this snapshot holds. The error matches
// [ErrNoSnapshot] and [io/fs.ErrNotExist] if there is no such snapshot.
func (f *FS) RemoveSnapshot(name string) error {
	if err := f.ctx.Err(); err != nil {
		return err
	}
	return cause(f.volume.RemoveSnapshots(f.ctx, name))
}
