package filesystems

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/filesys/fscopy"
	"github.com/foci-store/foci/internal/filesys/volume"
	"github.com/foci-store/foci/internal/protocol/fsformat"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// freezing holds the options of the upgrade's freezes. Limited bounds the memory and CPU time that the bucket's objects
// can make the node use, because clients write those objects.
var freezing = fscopy.Options{Purpose: "(upgrade)", Limited: true}

// Upgrade gives a file system all properties of a new file system, and reports whether it had format 1. It requires
// administrator rights. It fails with NotFound if the file system has no superblock, as during a restore.
//
// The steps are:
//
//  1. Freeze the file system, which recovers its crashed mounts, and store the catalog. The other mounts read the
//     catalog before they resume.
//  2. Record the format and the origin in the superblock.
//  3. Count the inodes.
//  4. Mark the bucket in the layout.
//
// Each step may be repeated, and is skipped if its result is stored. An interrupted call can therefore be repeated,
// several nodes may call Upgrade at once, and a call for an upgraded file system only reads a few small objects.
func Upgrade(ctx context.Context, c *client.Client, bucket string) (upgraded bool, err error) {
	super, err := volume.Superblock(ctx, c, bucket)
	if err != nil {
		return false, err
	}
	if !super.Format2 {
		if err := fscopy.WhileFrozen(ctx, c, bucket, freezing, "store the catalog", (*mount.Call).Upgrade); err != nil {
			return false, err
		}
	}
	if err := upgradeSuperblock(ctx, c, bucket, super); err != nil {
		return false, fmt.Errorf("cannot store the superblock: %w", err)
	}
	if err := countInodes(ctx, c, bucket); err != nil {
		return false, fmt.Errorf("cannot count the inodes: %w", err)
	}
	if !volume.IsMarked(c, bucket) {
		err = volume.Mark(ctx, c, bucket, "the upgrade of a file system")
	}
	return !super.Format2, err
}

// upgradeSuperblock stores the superblock with format 2 and with an origin, unless it has both; see [volume.Volume.Origin].
func upgradeSuperblock(ctx context.Context, c *client.Client, bucket string, super fsformat.Superblock) error {
	s := peer.With(c.Session(client.SessionOptions{}), peer.Options{FileSystem: wire.AccessMetadata})
	name := foci.Name{Bucket: bucket, Key: fsformat.SuperKey}
	info, err := s.Stat(ctx, name)
	if err != nil || super.Format2 && bytes.Equal(info.Meta, volume.KeepOrigin(&info)) {
		return err
	}
	super.Format2 = true
	_, err = s.Update(ctx, name, client.UpdateOptions{}, func(old []byte, info *client.Info) ([]byte, error) {
		if stored, err := fsformat.DecodeSuperblock(old); err != nil || stored.ID != super.ID {
			return nil, foci.Errorf(foci.NotFound, "file system %s was removed or replaced", bucket)
		}
		// A restore keeps the ID, and may have brought back format 1 since the catalog was stored.
		if _, err := s.Stat(ctx, foci.Name{Bucket: bucket, Key: fsformat.CatalogKey}); err != nil {
			return nil, err
		}
		info.Meta = volume.KeepOrigin(info)
		return super.Encode(), nil
	})
	return err
}

// countInodes stores the number of inodes, unless that number is known.
func countInodes(ctx context.Context, c *client.Client, bucket string) error {
	data, _, err := volume.ReadObject(ctx, c, bucket, fsformat.TallyKey, volume.MaxLimitedObject)
	if err != nil && foci.KindOf(err) != foci.NotFound {
		return err
	}
	if tally, err := fsformat.DecodeTally(data); err == nil && tally.Counted {
		return nil
	}
	err = fscopy.CountInodes(ctx, c, bucket, freezing)
	// A file system works without the count, so give up in two cases. A mirror's destination may be written only by the
	// mirror. A damaged directory stays unreadable until an administrator repairs it, and each further attempt would
	// pause the mounts.
	if errors.Is(err, volume.ErrReplica) || foci.KindOf(err) == foci.Corrupt {
		return nil
	}
	return err
}
