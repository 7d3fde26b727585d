package provision

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/csi/internal/serial"
	"github.com/foci-store/foci/internal/filesys/fsclone"
	"github.com/foci-store/foci/internal/filesys/volume"
)

// DefaultCapacity is the capacity of an empty volume whose request names no size, in bytes.
const DefaultCapacity = 1 << 30

// Request describes a new volume.
type Request struct {
	Name string
	// Required and Limit are the bounds of the capacity in bytes. Zero means no bound.
	Required, Limit int64
	Parameters      map[string]string
	Source          Source
}

// Create creates a volume, or returns the existing volume of that name if it is compatible. It returns only a complete
// volume.
func (s *Store) Create(ctx context.Context, r Request) (Volume, error) {
	options, err := ParseParameters(r.Parameters)
	if err != nil {
		return Volume{}, err
	}
	return serial.Do(ctx, &s.runner, "volume "+keyOfName(r.Name), func(ctx context.Context) (Volume, error) {
		v, err := s.claim(ctx, &r)
		if err != nil || v.State == ready {
			return v, err
		}
		if err := s.fill(ctx, &v, options); err != nil {
			return Volume{}, s.fail(ctx, v.ID, err)
		}
		return s.commit(ctx, v.ID)
	})
}

// claim returns the volume's record, which either is ready or names this process as its creator.
func (s *Store) claim(ctx context.Context, r *Request) (Volume, error) {
	key := keyOfName(r.Name)
	old, err := s.volumes.read(ctx, key)
	if err == nil && old.State == deleting {
		err = s.release(ctx, old.ID, func(*Volume) {})
	}
	if err != nil {
		return Volume{}, err
	}
	return s.volumes.update(ctx, key, func(v *Volume) error {
		if v.ID == "" {
			capacity, err := s.chooseCapacity(ctx, r)
			*v = Volume{ID: newID(key), Name: r.Name, State: creating, Capacity: capacity, Parameters: r.Parameters, Source: r.Source, Creator: s.process}
			return err
		}
		if err := r.checkCompatible(v); err != nil {
			return err
		}
		if v.State == creating && v.Creator != s.process {
			v.Abandoned = append(v.Abandoned, v.ID)
			v.ID, v.Creator = newID(key), s.process
		}
		return nil
	})
}

func (r *Request) checkCompatible(v *Volume) error {
	e := &foci.Error{Kind: foci.Conflict, Where: "volume " + foci.Clip(r.Name), Fix: "use another name"}
	switch {
	case v.State == deleting:
		e.Kind, e.Msg, e.Fix = foci.Busy, "is being deleted", "repeat the request"
	case v.State == released:
		e.Msg = "was deleted, but its snapshots still use its name"
	case v.Name != r.Name || v.Source != r.Source || !maps.Equal(v.Parameters, r.Parameters):
		e.Msg = "already exists with other parameters or another source"
	case v.Capacity < r.Required || r.Limit > 0 && v.Capacity > r.Limit:
		e.Msg = "already exists with another capacity"
	default:
		return nil
	}
	return e
}

// chooseCapacity returns the capacity of a new volume, which is at least that of its source.
func (s *Store) chooseCapacity(ctx context.Context, r *Request) (int64, error) {
	_, least, err := s.resolve(ctx, r.Source)
	if err != nil {
		return 0, err
	}
	capacity := cmp.Or(r.Required, least, min(DefaultCapacity, cmp.Or(r.Limit, DefaultCapacity)))
	if capacity < least || r.Limit > 0 && capacity > r.Limit {
		return 0, foci.Errorf(foci.Invalid, "%w: request at least the %d bytes of the source", ErrCapacity, least)
	}
	return capacity, nil
}

// resolve returns the location and the capacity of a source. Both are zero for an empty volume.
func (s *Store) resolve(ctx context.Context, source Source) (fsclone.Source, int64, error) {
	switch {
	case source.Snapshot != "":
		snapshot, err := s.Snapshot(ctx, source.Snapshot)
		return fsclone.Source{Bucket: snapshot.Volume, Snapshot: snapshot.ID}, snapshot.Size, err
	case source.Volume != "":
		v, err := s.Volume(ctx, source.Volume)
		return fsclone.Source{Bucket: v.ID}, v.Capacity, err
	}
	return fsclone.Source{}, 0, nil
}

// fill creates the volume's file system.
func (s *Store) fill(ctx context.Context, v *Volume, o volume.CreateOptions) error {
	if err := s.removeBuckets(ctx, v.Abandoned...); err != nil {
		return err
	}
	from, _, err := s.resolve(ctx, v.Source)
	if err != nil {
		return err
	}
	if o.Quota = (&client.Quota{Bytes: v.Capacity}); from.Bucket == "" {
		err = volume.Create(ctx, s.client, v.ID, o)
	} else {
		s.copies <- struct{}{}
		defer func() { <-s.copies }()
		slog.Info("copying a volume", "bucket", v.ID, "source", from.Bucket, "snapshot", from.Snapshot)
		err = fsclone.Clone(ctx, s.client, from, v.ID, o)
	}
	if errors.Is(err, volume.ErrExists) { // An earlier call has stored the superblock, or has created the bucket with other settings.
		return unlessComplete(err, s.CheckFileSystem(ctx, v.ID))
	}
	return err
}

// unlessComplete returns nil instead of a creation's error if the check has found a complete file system.
func unlessComplete(failure, check error) error {
	if is(foci.NotFound, check) {
		return failure
	}
	return check
}

// fail handles the failure of fill. Kubernetes repeats a request after a temporary error, but assumes after any other error
// that no volume exists. The unfinished volume is therefore deleted in that case.
func (s *Store) fail(ctx context.Context, id string, failure error) error {
	if mayResume(failure) {
		return unfinished(failure)
	}
	v, err := s.volumes.edit(ctx, id, func(v *Volume) {
		if v.State == creating {
			v.State = deleting
		}
	})
	switch {
	case err == nil && v.ID == "":
		return s.overtaken(ctx, id)
	case err == nil:
		err = s.release(ctx, id, func(*Volume) {})
	}
	if err != nil {
		return foci.Errorf(foci.Busy, "%w; deleting the unfinished volume has failed too: %w", failure, err)
	}
	return failure
}

// unfinished gives a temporary error the kind Busy, so that the caller repeats the call.
func unfinished(failure error) error {
	return &foci.Error{Kind: foci.Busy, Msg: "the work is unfinished", Err: failure}
}

// mayResume reports whether a failed call keeps its work. Unlike [foci.IsTemporary], it also accepts the errors that
// an operator can end, because Kubernetes repeats the call indefinitely.
func mayResume(err error) bool {
	final := []foci.Kind{foci.Invalid, foci.NotFound, foci.TooLarge, foci.Corrupt}
	return !slices.Contains(final, foci.KindOf(err))
}

// commit makes a complete volume ready.
func (s *Store) commit(ctx context.Context, id string) (Volume, error) {
	v, err := s.volumes.edit(ctx, id, func(v *Volume) {
		if v.State == creating {
			v.State, v.Creator, v.Abandoned = ready, "", nil
		}
	})
	if err == nil && v.State != ready {
		if err = noVolume(id); v.ID == "" {
			err = s.overtaken(ctx, id)
		}
	}
	return v, err
}

// overtaken deletes the bucket that this process was filling, after another process has taken over the volume.
func (s *Store) overtaken(ctx context.Context, id string) error {
	return &foci.Error{Kind: foci.Busy, Where: "volume " + id, Msg: "another controller has taken over the creation", Err: s.removeBuckets(ctx, id), Fix: "repeat the request"}
}
