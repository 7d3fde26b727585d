package provision

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/csi/internal/serial"
	"github.com/foci-store/foci/internal/filesys/volume"
)

const (
	// sessionPatience is the timeout for a change of snapshots, in addition to the time spent waiting for unresponsive
	// and slow mounts.
	sessionPatience = 2 * time.Minute
	// sessionEndTimeout limits the attempt to end a session. If the attempt fails, the session expires.
	sessionEndTimeout = 5 * time.Second
)

// Snapshot returns a snapshot that is ready.
func (s *Store) Snapshot(ctx context.Context, id string) (Snapshot, error) {
	snapshot, err := s.snapshots.find(ctx, id)
	if err == nil && snapshot.State != ready {
		err = noSnapshot(id)
	}
	return snapshot, err
}

func noSnapshot(id string) error {
	return &foci.Error{Kind: foci.NotFound, Where: "snapshot " + foci.Clip(id), Msg: "was deleted, or was not created by the driver", Fix: "use another snapshot"}
}

// Snapshots returns one page of the snapshots that are ready, and the token of the next page. An empty volumeID selects all volumes.
func (s *Store) Snapshots(ctx context.Context, volumeID, token string, limit int) ([]Snapshot, string, error) {
	return s.snapshots.page(ctx, token, limit, func(s Snapshot) bool { return s.State == ready && (volumeID == "" || s.Volume == volumeID) })
}

// CreateSnapshot takes a snapshot of a volume, or returns that volume's snapshot with the same name.
func (s *Store) CreateSnapshot(ctx context.Context, name, volumeID string) (Snapshot, error) {
	key := keyOfName(name)
	return serial.Do(ctx, &s.runner, "snapshot "+key, func(ctx context.Context) (Snapshot, error) {
		snapshot, err := s.claimSnapshot(ctx, key, name, volumeID)
		if err != nil || snapshot.State == ready {
			return snapshot, err
		}
		taken, failure := s.takeSnapshot(ctx, snapshot)
		if failure == nil {
			return taken, nil
		}
		if mayResume(failure) {
			return Snapshot{}, unfinished(failure)
		}
		// After a permanent error, Kubernetes assumes that no snapshot exists, just as it does for a volume.
		current, err := s.snapshots.edit(ctx, snapshot.ID, func(s *Snapshot) {
			if s.State == creating {
				s.State = deleting
			}
		})
		if err == nil && current.State == ready { // Another controller has succeeded.
			return current, nil
		}
		if err == nil {
			err = s.removeSnapshot(ctx, snapshot)
		}
		if err != nil {
			return Snapshot{}, foci.Errorf(foci.Busy, "%w; deleting the unfinished snapshot has failed too: %w", failure, err)
		}
		return Snapshot{}, failure
	})
}

// claimSnapshot returns the snapshot's record, which is in the state creating or ready.
func (s *Store) claimSnapshot(ctx context.Context, key, name, volumeID string) (Snapshot, error) {
	old, err := s.snapshots.read(ctx, key)
	if err == nil && old.State == deleting {
		err = s.removeSnapshot(ctx, old)
	}
	if err != nil {
		return Snapshot{}, err
	}
	return s.snapshots.update(ctx, key, func(r *Snapshot) (err error) {
		switch where := "snapshot " + foci.Clip(name); {
		case r.ID == "":
			*r = Snapshot{ID: newID(key), Name: name, State: creating, Volume: volumeID}
			_, err = s.Volume(ctx, volumeID)
		case r.State == deleting:
			err = &foci.Error{Kind: foci.Busy, Where: where, Msg: "is being deleted", Fix: "repeat the request"}
		case r.Name != name || r.Volume != volumeID:
			err = &foci.Error{Kind: foci.Conflict, Where: where, Msg: "already exists for another volume", Fix: "use another name"}
		}
		return err
	})
}

// takeSnapshot completes a snapshot whose record is in the state creating.
func (s *Store) takeSnapshot(ctx context.Context, snapshot Snapshot) (Snapshot, error) {
	id := snapshot.ID
	v, err := s.volumes.edit(ctx, snapshot.Volume, func(v *Volume) {
		if v.State == ready && !slices.Contains(v.Snapshots, id) {
			v.Snapshots = append(v.Snapshots, id)
		}
	})
	if err == nil && !slices.Contains(v.Snapshots, id) {
		err = noVolume(snapshot.Volume)
	}
	if err != nil {
		return Snapshot{}, err
	}
	var created time.Time
	err = s.withSession(ctx, v.ID, func(ctx context.Context, fs *volume.Volume) error {
		taken, failure := fs.CreateSnapshot(ctx, id)
		if failure != nil { // An earlier call may have taken the snapshot.
			catalog, err := fs.Catalog(ctx)
			if err != nil {
				return foci.Errorf(foci.Busy, "%w; the list of snapshots cannot be read: %w", failure, err)
			}
			if catalog.Named(id) == nil {
				return failure
			}
			taken = *catalog.Named(id)
		}
		created = time.Unix(0, taken.Time).UTC()
		return nil
	})
	if err != nil {
		return Snapshot{}, err
	}
	snapshot, err = s.snapshots.edit(ctx, id, func(s *Snapshot) {
		if s.State == creating {
			s.State, s.Created, s.Size = ready, created, v.Capacity
		}
	})
	if err == nil && snapshot.State != ready {
		err = noSnapshot(id)
	}
	return snapshot, err
}

// DeleteSnapshot deletes a snapshot. With the last snapshot of a deleted volume, it also deletes the volume's bucket.
// It succeeds if the snapshot does not exist.
func (s *Store) DeleteSnapshot(ctx context.Context, id string) error {
	return s.runner.Do(ctx, "snapshot "+keyOfID(id), func(ctx context.Context) error {
		snapshot, err := s.snapshots.edit(ctx, id, func(s *Snapshot) { s.State = deleting })
		if err != nil || snapshot.ID == "" {
			return err
		}
		return s.removeSnapshot(ctx, snapshot)
	})
}

// removeSnapshot removes the record last, so that a repeated call finishes the work.
func (s *Store) removeSnapshot(ctx context.Context, snapshot Snapshot) error {
	err := s.withSession(ctx, snapshot.Volume, func(ctx context.Context, fs *volume.Volume) error { return fs.RemoveSnapshots(ctx, snapshot.ID) })
	if err != nil && !errors.Is(err, volume.ErrNoSnapshot) && !errors.Is(err, volume.ErrNotFileSystem) && !errors.Is(err, volume.ErrNotFormatted) {
		return err
	}
	err = s.release(ctx, snapshot.Volume, func(v *Volume) {
		v.Snapshots = slices.DeleteFunc(v.Snapshots, func(id string) bool { return id == snapshot.ID })
	})
	if err == nil {
		_, err = s.snapshots.edit(ctx, snapshot.ID, func(s *Snapshot) { *s = Snapshot{} })
	}
	return err
}

// withSession calls f with a writable session of a file system. The session has resource limits, because any
// Kubernetes node that has mounted the volume can write hostile objects.
func (s *Store) withSession(ctx context.Context, bucket string, f func(context.Context, *volume.Volume) error) error {
	opening, cancel := context.WithTimeout(ctx, sessionPatience)
	defer cancel()
	fs, err := volume.Open(opening, s.client, bucket, volume.Options{Path: "(foci-csi controller)", Limited: true, Patient: true})
	if err != nil {
		return err
	}
	defer func() {
		closing, cancel := context.WithTimeout(ctx, sessionEndTimeout)
		defer cancel()
		_ = fs.Close(closing) // The session has changed no files.
	}()
	working, cancel := context.WithTimeout(ctx, sessionPatience+fs.MountWait())
	defer cancel()
	return f(working, fs)
}
