package bulk

import (
	"context"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/peer"
)

// Task decides on the changes of each object.
type Task interface {
	change(context.Context, *object) error
}

// UndeleteAll brings back each object that has content below a current delete marker.
type UndeleteAll struct{}

func (UndeleteAll) change(ctx context.Context, o *object) error {
	if o.more || !o.current.DeleteMarker || o.content == nil {
		return nil
	}
	done, err := o.apply(ctx, Change{Action: Undelete})
	if done {
		o.result.Bytes = o.content.size
	}
	return err
}

// Rewind gives each object the content that it had at an earlier time. It only adds versions.
type Rewind struct {
	// Reader finds the earlier content.
	Reader *client.Session
	To     time.Time
	// Until makes the task skip the objects that have changed after this time. Those objects include the task's own
	// copies, so a repeated run copies nothing twice.
	Until time.Time
	// RemoveNewer adds a delete marker to the objects that did not exist at the earlier time.
	RemoveNewer bool
}

func (t Rewind) change(ctx context.Context, o *object) error {
	if err := (FindNewest{t.To}).change(ctx, o); err != nil {
		return err
	}
	changed := o.current.Created
	if appended := time.Unix(0, o.current.Written.Time); appended.After(changed) {
		changed = appended
	}
	if o.more || !changed.After(t.To) || changed.After(t.Until) {
		return nil
	}
	past, err := peer.With(t.Reader, sealed).Open(ctx, o.name, client.OpenOptions{At: t.To})
	switch kind := foci.KindOf(err); {
	case kind == foci.Gone:
		o.result.Unknown = 1
		return nil
	case kind == foci.NotFound:
		return t.remove(ctx, o)
	case err != nil:
		return err
	}
	defer past.Close()
	done, err := o.apply(ctx, Change{Action: Restore, Source: past.Info(), Copy: client.CopyOptions{At: t.To}})
	if done {
		o.result.Bytes = past.Info().Size
	}
	return err
}

func (t Rewind) remove(ctx context.Context, o *object) error {
	if !t.RemoveNewer || o.current.DeleteMarker {
		return nil
	}
	done, err := o.apply(ctx, Change{Action: Remove})
	if done {
		o.result.Removed = 1
	}
	return err
}

// PurgeOld deletes the versions that were replaced or deleted at or before a given time. It also deletes the delete
// markers that have no version left to hide. It never changes the current content of an object, even if another client
// restores a version meanwhile.
type PurgeOld struct{ ReplacedBy time.Time }

func (t PurgeOld) change(ctx context.Context, o *object) error {
	for _, v := range slices.Backward(o.older) { // Go oldest first, because deleting the oldest version leaves no record of its own in the log.
		if v.replaced.After(t.ReplacedBy) {
			continue
		}
		done, err := o.purge(ctx, Expire, v)
		if err != nil {
			return err
		}
		if done && o.current.DeleteMarker && o.content != nil && v.cursor == o.content.cursor {
			o.result.Removed = 1
		}
	}
	hasKept := o.result.Locked+o.result.Denied+o.result.Damaged > 0
	if o.more || hasKept || !o.current.DeleteMarker || o.current.Created.After(t.ReplacedBy) {
		return nil
	}
	_, err := o.purge(ctx, Expire, versionOf(&o.current, time.Time{}))
	return err
}

// PurgeAll deletes all versions. It keeps a locked version, and also the newer versions of the same object. It deletes
// the current version last, so that an interrupted run never makes an older version current.
type PurgeAll struct{}

func (PurgeAll) change(ctx context.Context, o *object) error {
	all := o.older
	if !o.more {
		all = append([]version{versionOf(&o.current, time.Time{})}, all...)
	}
	for _, v := range slices.Backward(all) {
		if o.result.Locked+o.result.Denied > 0 {
			return nil
		}
		if _, err := o.purge(ctx, Delete, v); err != nil {
			return err
		}
	}
	return nil
}
