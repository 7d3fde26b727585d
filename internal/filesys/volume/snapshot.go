package volume

import (
	"cmp"
	"context"

	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// Catalog returns the current list of snapshots, which the caller must not modify.
func (v *Volume) Catalog(ctx context.Context) (catalog fsformat.Catalog, err error) {
	err = v.Do(ctx, func(c *mount.Call) (err error) {
		catalog, err = c.Catalog()
		return err
	})
	return catalog, err
}

// CreateSnapshot pauses all mounts and takes a snapshot. If the name is empty, the snapshot is temporary. The errors are
// those of [mount.Call.TakeSnapshot] and [mount.Call.NameSnapshot].
func (v *Volume) CreateSnapshot(ctx context.Context, name string) (s fsformat.Snapshot, err error) {
	if err := v.Do(ctx, (*mount.Call).Freeze); err != nil {
		return s, err
	}
	err = v.Do(ctx, func(c *mount.Call) (err error) {
		s, err = c.TakeSnapshot()
		return err
	})
	// The mounts must resume even if ctx has ended. If the cluster does not respond for this long, the session expires.
	cleanup, cancel := context.WithTimeout(context.WithoutCancel(ctx), 2*v.super.TTL)
	defer cancel()
	if err = cmp.Or(err, v.Do(cleanup, (*mount.Call).EndFreeze)); err == nil && name != "" {
		s.Name, err = name, v.Do(ctx, func(c *mount.Call) error { return c.NameSnapshot(s.Generation, name) })
	}
	return s, err
}
