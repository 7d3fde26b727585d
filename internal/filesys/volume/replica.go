package volume

import (
	"context"
	"errors"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// ReplicaKey is the key of an object that exists only while a file system is the destination of a mirror; see
// package fsreplica. Only the snapshots of such a file system are consistent.
const ReplicaKey = "replica"

// ErrReplica reports that a file system cannot be changed, because a mirror writes to it.
var ErrReplica = errors.New("the file system is the destination of a mirror, and is read-only")

// RefuseReplica fails with [ErrReplica] if the file system is the destination of a mirror.
func RefuseReplica(ctx context.Context, c *client.Client, bucket string) error {
	_, err := session(c).Stat(ctx, foci.Name{Bucket: bucket, Key: ReplicaKey})
	switch {
	case err == nil:
		return bucketError(foci.Invalid, bucket, ErrReplica, "mount it with --read-only, or end the mirror with foci fs promote "+bucket)
	case foci.KindOf(err) == foci.NotFound:
		return nil
	}
	return err
}

// snapshotToShow returns the snapshot that a volume shows, or 0 for the current files. A read-only volume of a
// mirror's destination shows the newest snapshot.
func snapshotToShow(ctx context.Context, c *client.Client, bucket string, super *fsformat.Superblock, o *Options) (fsformat.Generation, error) {
	if o.Snapshot != "" || !super.Format2 {
		return findSnapshot(ctx, c, bucket, o.Snapshot)
	}
	if err := RefuseReplica(ctx, c, bucket); !o.ReadOnly || !errors.Is(err, ErrReplica) {
		return 0, err
	}
	limit := int64(maxObject)
	if o.Limited {
		limit = MaxLimitedObject
	}
	data, _, err := ReadObject(ctx, c, bucket, fsformat.CatalogKey, limit)
	var catalog fsformat.Catalog
	if err == nil {
		catalog, err = fsformat.DecodeCatalog(data)
	}
	if all := catalog.Visible(); err == nil && len(all) > 0 {
		return all[len(all)-1].Generation, nil
	}
	if err == nil || foci.KindOf(err) == foci.NotFound {
		err = bucketError(foci.NotFound, bucket, ErrNoSnapshot, "wait until the mirror has copied its first snapshot")
	}
	return 0, err
}
