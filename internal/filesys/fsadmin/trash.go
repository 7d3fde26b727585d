package fsadmin

import (
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/filesys/volume"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// EmptyTrash deletes the trash whose grace period has passed, in all unmounted file systems.
func (s Scheduler) EmptyTrash(ctx context.Context) (failures error) {
	for _, bucket := range fileSystems(peer.Of(s.Client).Layout().Layout) {
		due, err := s.hasOrphanedTrash(ctx, bucket)
		if due {
			err = s.reclaim(ctx, bucket)
		}
		if err = foci.Except(err, foci.NotFound); err != nil {
			failures = errors.Join(failures, fmt.Errorf("file system %s: %w", bucket, err))
		}
	}
	return failures
}

// hasOrphanedTrash reports whether some trash is past its grace period and no mount exists to delete it. A mount that
// has stopped renewing its lease still counts as existing. Such a mount may just be partitioned, and emptying the trash
// would end its session and delete its open files.
func (s Scheduler) hasOrphanedTrash(ctx context.Context, bucket string) (due bool, err error) {
	err = ListSkipping(ctx, session(s.Client), bucket, fsformat.TrashPrefix, func(item client.Item) (skipTo string, more bool) {
		id, ok := fsformat.ParseTrashKey(item.Key) // The keys are sorted by their due times.
		due = ok && id.Due <= time.Now().UnixMilli()
		return "", !ok
	})
	if err != nil || !due {
		return false, err
	}
	for item, err := range session(s.Client).List(ctx, bucket, client.ListOptions{Prefix: fsformat.SessionPrefix}) {
		if err != nil {
			return false, err
		}
		if _, ok := fsformat.ParseSessionKey(item.Key); !ok {
			continue
		}
		data, _, err := volume.ReadObject(ctx, s.Client, bucket, item.Key, volume.MaxRecord)
		if err != nil {
			return false, err
		}
		isRecent := time.Since(time.Unix(0, item.Version.Time)) < volume.MaxTTL
		if r, err := fsformat.DecodeSession(data); err != nil || r.State == fsformat.Live && (r.IsMount() || isRecent) {
			return false, nil
		}
	}
	return true, nil
}

// TrashBytes returns, for each file system, the total size of the blocks that no file uses. The size counts one
// replica. Snapshots may keep those blocks beyond the grace period. After an error, the result lacks some file systems.
func TrashBytes(ctx context.Context, c *client.Client) (map[string]int64, error) {
	const parallel = 8
	buckets := fileSystems(peer.Of(c).Layout().Layout)
	spaces := make([]*heldSpace, len(buckets))
	var eg errgroup.Group
	eg.SetLimit(parallel)
	for i, bucket := range buckets {
		spaces[i] = newHeldSpace(c, bucket)
		eg.Go(func() error { return spaces[i].countGarbage(ctx) })
	}
	err := eg.Wait()
	all := map[string]int64{}
	for _, h := range spaces {
		all[h.bucket] = h.trash
	}
	return all, err
}
