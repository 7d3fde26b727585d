package fsadmin

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/filesys/fscopy"
	"github.com/foci-store/foci/internal/filesys/volume"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// UpgradeOptions are the settings of [Upgrade].
type UpgradeOptions struct {
	// Why is recorded in the layout history.
	Why string
	// Patience is as in [fscopy.Options].
	Patience time.Duration
}

// freezing returns the options for the upgrade's freezes.
func (o UpgradeOptions) freezing() fscopy.Options {
	return fscopy.Options{Purpose: "(foci fs upgrade)", Patience: o.Patience}
}

// Upgrade converts a file system to format 2, and reports whether it had format 1. It requires administrator rights, and
// fails with Busy while an older release has a writable mount. An interrupted call can be repeated.
//
// The steps are:
//
//  1. Fence the bucket. An older mount that is paused or has just started is then treated like a crashed mount.
//  2. Freeze the file system, which recovers those mounts, and store the catalog. The other mounts read the catalog
//     before they resume.
//  3. Record the format and the origin in the superblock.
//  4. Count the inodes, unless their number is known.
func Upgrade(ctx context.Context, c *client.Client, bucket string, o UpgradeOptions) (upgraded bool, err error) {
	super, err := volume.Superblock(ctx, c, bucket)
	if err != nil {
		return false, err
	}
	if err := cmp.Or(requireAdmin(ctx, c, "upgrade"), volume.CheckFormat2(c)); err != nil {
		return false, err
	}
	if super.Format2 && volume.IsFenced(c, bucket) {
		if err := recordOrigin(ctx, c, bucket, super); err != nil {
			return false, err
		}
		return false, countInodes(ctx, c, bucket, o)
	}
	s := Summary{Name: bucket, TTL: super.TTL}
	if s.Mounts, err = mounts(ctx, c, bucket, s.TTL); err != nil {
		return false, err
	}
	if err := oldMount.requireSilence(ctx, c, &s); err != nil {
		return false, err
	}
	err = volume.Fence(ctx, c, bucket, o.Why)
	if err == nil {
		err = fscopy.WhileFrozen(ctx, c, bucket, o.freezing(), "store the catalog", (*mount.Call).Upgrade)
	}
	if err == nil {
		err = upgradeSuperblock(ctx, c, bucket, super)
	}
	if err != nil {
		return false, fmt.Errorf("the upgrade is unfinished, so run foci fs upgrade %s again: %w", bucket, err)
	}
	return !super.Format2, countInodes(ctx, c, bucket, o)
}

func countInodes(ctx context.Context, c *client.Client, bucket string, o UpgradeOptions) error {
	known, err := inodes(ctx, c, bucket)
	if err == nil && known == 0 {
		err = fscopy.CountInodes(ctx, c, bucket, o.freezing())
	}
	if err != nil {
		return fmt.Errorf("the file system has format 2, but df -i shows no count until you run foci fs upgrade %s again: %w", bucket, err)
	}
	return nil
}

// recordOrigin stores the origin of a file system of format 2 that has none; see [volume.Volume.Origin].
func recordOrigin(ctx context.Context, c *client.Client, bucket string, super fsformat.Superblock) error {
	info, err := session(c).Stat(ctx, foci.Name{Bucket: bucket, Key: fsformat.SuperKey})
	if err != nil || bytes.Equal(info.Meta, volume.KeepOrigin(c, &info)) {
		return err
	}
	return upgradeSuperblock(ctx, c, bucket, super)
}

func upgradeSuperblock(ctx context.Context, c *client.Client, bucket string, super fsformat.Superblock) error {
	super.Format2 = true
	_, err := session(c).Update(ctx, foci.Name{Bucket: bucket, Key: fsformat.SuperKey}, client.UpdateOptions{}, func(old []byte, info *client.Info) ([]byte, error) {
		if stored, err := fsformat.DecodeSuperblock(old); err != nil || stored.ID != super.ID {
			return nil, foci.Errorf(foci.NotFound, "file system %s was removed or replaced", bucket)
		}
		info.Meta = volume.KeepOrigin(c, info)
		return super.Encode(), nil
	})
	return err
}
