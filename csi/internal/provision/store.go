package provision

import (
	"context"
	"crypto/rand"
	"errors"
	"log/slog"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/csi/internal/serial"
	"github.com/foci-store/foci/internal/filesys/fsadmin"
	"github.com/foci-store/foci/internal/filesys/volume"
)

// MaxCopies is the number of volumes that are filled from a source at a time. Further volumes wait.
const MaxCopies = 2

// state is a stage in the life of a volume or a snapshot.
type state string

// The states, in the order in which a record passes through them.
const (
	creating state = "creating"
	ready    state = "ready"
	released state = "released" // The volume was deleted, and its bucket stays for its snapshots.
	deleting state = "deleting"
)

// Volume is the record of a volume.
type Volume struct {
	ID       string `json:"id"` // ID is also the name of the bucket.
	Name     string `json:"name"`
	State    state  `json:"state"`
	Capacity int64  `json:"capacity"` // Capacity is the quota in bytes.
	// Parameters are those of the storage class.
	Parameters map[string]string `json:"parameters,omitempty"`
	Source     Source            `json:"source,omitzero"`
	// Creator identifies the process that fills the bucket, and Abandoned lists the buckets of earlier creators.
	Creator   string   `json:"creator,omitempty"`
	Abandoned []string `json:"abandoned,omitempty"`
	// Snapshots lists the IDs of the snapshots that need the bucket.
	Snapshots []string `json:"snapshots,omitempty"`
}

func (v Volume) id() string { return v.ID }

// Source has the ID of the snapshot or the volume that a new volume copies. The zero value means an empty volume.
type Source struct {
	Snapshot string `json:"snapshot,omitempty"`
	Volume   string `json:"volume,omitempty"`
}

// Snapshot is the record of a snapshot.
type Snapshot struct {
	ID      string    `json:"id"` // ID is also the snapshot's name in the file system.
	Name    string    `json:"name"`
	State   state     `json:"state"`
	Volume  string    `json:"volume"`
	Created time.Time `json:"created,omitzero"`
	Size    int64     `json:"size,omitempty"` // Size is the volume's capacity at the time of the snapshot.
}

func (s Snapshot) id() string { return s.ID }

// Store manages the volumes of a cluster. It is safe for concurrent use.
//
// Its methods fail with NotFound if a volume or a snapshot does not exist, with Conflict if a name is taken, with
// PreconditionFailed if a volume is in use, and with [ErrCapacity]. After Busy or an outage, repeat the call.
type Store struct {
	client    *client.Client
	process   string // process is this store's value of Volume.Creator.
	volumes   catalog[Volume]
	snapshots catalog[Snapshot]
	runner    serial.Runner
	copies    chan struct{} // copies is a semaphore with MaxCopies slots.
}

// ErrCapacity reports that the volume cannot have a capacity within the requested bounds.
var ErrCapacity = errors.New("the capacity is out of range")

// New returns a store. The client needs all rights.
func New(c *client.Client) *Store {
	s := c.Session(client.SessionOptions{})
	return &Store{
		client: c, process: rand.Text(), copies: make(chan struct{}, MaxCopies),
		volumes: newCatalog[Volume](s, "volume/"), snapshots: newCatalog[Snapshot](s, "snapshot/"),
	}
}

// Volume returns a volume that is ready.
func (s *Store) Volume(ctx context.Context, id string) (Volume, error) {
	v, err := s.volumes.find(ctx, id)
	if err == nil && v.State != ready {
		err = noVolume(id)
	}
	return v, err
}

func noVolume(id string) error {
	return &foci.Error{Kind: foci.NotFound, Where: "volume " + foci.Clip(id), Msg: "was deleted, or was not created by the driver", Fix: "list the file systems with foci fs ls"}
}

// Volumes returns one page of the volumes that are ready, and the token of the next page.
func (s *Store) Volumes(ctx context.Context, token string, limit int) ([]Volume, string, error) {
	return s.volumes.page(ctx, token, limit, func(v Volume) bool { return v.State == ready })
}

// CheckFileSystem fails with NotFound unless a bucket holds a complete file system.
func (s *Store) CheckFileSystem(ctx context.Context, bucket string) error {
	_, err := volume.Superblock(ctx, s.client, bucket)
	return err
}

// Expand raises the capacity of a volume to at least required bytes. The limit is 0 or the largest allowed capacity.
func (s *Store) Expand(ctx context.Context, id string, required, limit int64) (Volume, error) {
	return serial.Do(ctx, &s.runner, "volume "+keyOfID(id), func(ctx context.Context) (Volume, error) {
		// The loop ends when the quota matches the record, which another controller may raise meanwhile.
		for applied := int64(0); ; {
			v, err := s.volumes.edit(ctx, id, func(v *Volume) {
				if v.State == ready {
					v.Capacity = max(v.Capacity, required)
				}
			})
			switch {
			case err != nil:
				return v, err
			case v.State != ready:
				return v, noVolume(id)
			case limit > 0 && v.Capacity > limit:
				return v, foci.Errorf(foci.Invalid, "%w: volume %s has %d bytes and cannot shrink", ErrCapacity, id, v.Capacity)
			case v.Capacity == applied:
				return v, nil
			}
			applied = v.Capacity
			quota := &client.Quota{Bytes: applied, Objects: client.KeepLimit}
			if err := s.client.SetBucket(ctx, id, client.BucketSettings{Quota: quota, Why: "the expansion of a CSI volume"}); err != nil {
				return v, err
			}
		}
	})
}

// Delete deletes a volume. If the volume has snapshots, its bucket stays until the last snapshot is deleted. Delete succeeds
// if the volume does not exist, and refuses a file system that the driver did not create.
func (s *Store) Delete(ctx context.Context, id string) error {
	return s.runner.Do(ctx, "volume "+keyOfID(id), func(ctx context.Context) error {
		v, err := s.volumes.find(ctx, id)
		switch {
		case err != nil:
			return err
		case v.ID == "":
			return s.refuseForeign(ctx, id)
		case v.State == ready:
			if err := s.refuseMounted(ctx, id); err != nil {
				return err
			}
		}
		return s.release(ctx, id, func(v *Volume) {
			if v.State != deleting {
				v.State = released
			}
		})
	})
}

func (s *Store) refuseForeign(ctx context.Context, id string) error {
	if foci.ValidateBucket(id) != nil {
		return nil
	}
	if err := s.CheckFileSystem(ctx, id); err != nil {
		return foci.Except(err, foci.NotFound)
	}
	return &foci.Error{
		Kind: foci.PreconditionFailed, Where: "file system " + id, Msg: "is not deleted, because the driver did not create it",
		Fix: "give its PersistentVolume the reclaim policy Retain, or delete the file system with foci fs rm",
	}
}

func (s *Store) refuseMounted(ctx context.Context, id string) error {
	summary, err := fsadmin.Summarize(ctx, s.client, id)
	if err == nil && summary.ActiveMounts() > 0 {
		return &foci.Error{Kind: foci.PreconditionFailed, Where: "volume " + id, Msg: "is mounted or is being copied", Fix: "run foci fs stat " + id + " to list the mounts"}
	}
	return foci.Except(err, foci.NotFound)
}

// release changes a volume's record. If nothing needs the volume afterwards, it deletes the buckets and then the record.
func (s *Store) release(ctx context.Context, id string, edit func(*Volume)) error {
	v, err := s.volumes.edit(ctx, id, func(v *Volume) {
		if edit(v); v.State == released && len(v.Snapshots) == 0 {
			v.State = deleting
		}
	})
	if err != nil || v.State != deleting {
		return err
	}
	if err := s.removeBuckets(ctx, append(slices.Clone(v.Abandoned), id)...); err != nil {
		return err
	}
	_, err = s.volumes.edit(ctx, id, func(v *Volume) { *v = Volume{} })
	return err
}

// removeBuckets deletes file systems that a record names. It skips those that do not exist.
func (s *Store) removeBuckets(ctx context.Context, buckets ...string) error {
	for _, bucket := range buckets {
		switch summary, err := fsadmin.Remove(ctx, s.client, bucket, fsadmin.RemoveOptions{Why: "the deletion of a CSI volume"}); {
		case err == nil:
			slog.Info("deleted a file system", "bucket", bucket, "bytes", summary.Bytes)
		case !errors.Is(err, volume.ErrNotFileSystem):
			return err
		}
	}
	return nil
}
