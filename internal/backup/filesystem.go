package backup

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/backup/archive"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/filesys/fscopy"
	"github.com/foci-store/foci/internal/filesys/volume"
	"github.com/foci-store/foci/internal/protocol/fsformat"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// FileSystemReport summarizes the backup of one file system.
type FileSystemReport struct {
	Name    string    `json:"name"`
	Frozen  time.Time `json:"frozen"` // Frozen is the time of the state that the backup holds.
	Objects uint64    `json:"objects"`
	Size    int64     `json:"size"` // total size of its files, in bytes
	// Snapshots counts the snapshots that the backup holds.
	Snapshots int `json:"snapshots"`
	// OmittedSnapshots counts the snapshots that a backup from an earlier release has left out.
	OmittedSnapshots int `json:"omitted_snapshots,omitempty"`
}

// blocksPerFile, multiplied by Options.Parallel, is the number of blocks that are read at a time.
const blocksPerFile = 8

// fileSystems returns the sorted names of the buckets that hold file systems.
func fileSystems(l *layout.Snapshot) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(l.Buckets)), func(name string) bool { return !holdsFileSystem(l, name) })
}

func holdsFileSystem(l *layout.Snapshot, bucket string) bool {
	b := l.Buckets[bucket]
	return b.FileSystem && !b.Removed
}

// listFileSystem handles the result of saving a file system. It returns an error unless the backup can continue.
func (c *cluster) listFileSystem(m *archive.Description, s archive.FileSystem, err error) error {
	switch {
	case errors.Is(err, volume.ErrNotFormatted):
		c.warn("%s", c.omit(s.Bucket, "file system %s is not in the backup, because its creation, removal or restore is unfinished", s.Bucket))
	case errors.Is(err, volume.ErrReplica):
		c.warn("%s: back it up in its source cluster", c.omit(s.Bucket, "file system %s is not in the backup, because it is the destination of a mirror", s.Bucket))
	case err != nil && foci.KindOf(err) == foci.Corrupt, errors.Is(err, volume.ErrMountStalled):
		c.failures.add(fmt.Errorf("%s: %w", c.omit(s.Bucket, "file system %s is not in the backup", s.Bucket), err))
	case err != nil:
		return &foci.Error{Kind: foci.KindOf(err), Op: "back up", Where: "file system " + s.Bucket, Msg: err.Error(), Err: foci.Cause(err)}
	default:
		m.FileSystems = append(m.FileSystems, s)
	}
	return nil
}

// takeCopy copies the metadata of a file system, and describes the copy in s.
func (c *cluster) takeCopy(ctx context.Context, s *archive.FileSystem, p *Progress) (*fscopy.Copy, error) {
	snap, err := fscopy.Take(ctx, c.client, s.Bucket, fscopy.Options{
		Purpose: "(foci backup)", Patience: c.patience, Snapshots: true,
		Waiting: func(reason string) { p.AwaitedMount.Store(&reason) },
	})
	p.AwaitedMount.Store(nil)
	if err == nil {
		s.Frozen, s.Superblock, s.Format2 = snap.Time.UTC(), snap.Super.Encode(), snap.Super.Format2
	}
	return snap, err
}

func (c *cluster) warnOfDamage(bucket string, pages, blocks int) {
	if pages > 0 || blocks > 0 {
		text := c.omit(bucket, "file system %s is damaged and was saved as it is (invalid pages: %d, missing blocks: %d)", bucket, pages, blocks)
		c.warn("%s: run foci fs check %s", text, bucket)
	}
}

// readBlocks reads blocks of a file system, and calls add for one block at a time. It returns the
// missing blocks. If the freeze or the snapshot has expired, [fscopy.Copy.Release] fails the backup.
func (c *cluster) readBlocks(ctx context.Context, bucket string, blocks []fsformat.BlockID, parallel int, add func(fscopy.Object) error) (missing []fsformat.BlockID, err error) {
	session := peer.With(c.client.Session(client.SessionOptions{}), peer.Options{FileSystem: wire.AccessAccepted}) // A read may repair a replica.
	eg, copying := errgroup.WithContext(ctx)
	eg.SetLimit(blocksPerFile * parallel)
	var mu wait.Mutex // mu guards add, missing and failed.
	var failed error
	for _, id := range blocks {
		if copying.Err() != nil {
			break
		}
		eg.Go(func() error {
			n := foci.Name{Bucket: bucket, Key: id.Key()}
			var block fscopy.Object
			stored := storedRecord{bucket: bucket, scope: wire.ObjectScope(n), id: foci.ObjectID(n)}
			err := c.retryUnlessLost(copying, n.String, stored, func(int) (err error) {
				block, err = fscopy.GetObject(copying, session, n)
				return err
			})
			mu.Lock()
			defer mu.Unlock()
			switch {
			case failed != nil:
			case err == nil:
				failed = add(block)
			case foci.KindOf(err) == foci.NotFound:
				missing = append(missing, id)
			case errors.Is(err, errLost):
				missing = append(missing, id)
				c.losses.add(n, foci.Version{})
			default:
				failed = err
			}
			return failed
		})
	}
	err = eg.Wait()
	return missing, errors.Join(err, context.Cause(ctx))
}
