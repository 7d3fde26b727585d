package fscopy

import (
	"context"
	"errors"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/core/mount"
)

// CountInodes reads the directories of a temporary snapshot and stores the number of inodes, which the mounts then keep
// current. The file system must have format 2.
func CountInodes(ctx context.Context, c *client.Client, bucket string, o Options) error {
	f, err := openFreezer(ctx, c, bucket, o)
	if err != nil {
		return err
	}
	defer f.close()
	if err := f.freeze(ctx); err != nil {
		return err
	}
	var census mount.Census
	err = f.call(ctx, "take a snapshot", func(c *mount.Call) error {
		if err := c.BeginCensus(&census); err != nil {
			return err
		}
		taken, err := c.TakeSnapshot()
		f.snapshot = taken.Generation
		return err
	})
	if err != nil {
		return err
	}
	if err := f.endFreeze(ctx); err != nil {
		return err
	}
	// The count has no time limit, because its duration grows with the number of directories.
	err = f.volume.Do(ctx, func(c *mount.Call) error { return c.CountInodes(&census, f.snapshot) })
	if errors.Is(err, mount.EIO) {
		return &foci.Error{Kind: foci.Corrupt, Msg: "a directory cannot be read", Fix: "run foci fs check " + bucket}
	}
	return err
}
