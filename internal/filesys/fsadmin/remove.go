package fsadmin

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/filesys/fscopy"
	"github.com/foci-store/foci/internal/filesys/volume"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// RemoveOptions are the settings of [Remove].
type RemoveOptions struct {
	// Confirm, if not nil, is called before anything is changed. If it returns an error, Remove fails
	// with that error.
	Confirm func(*Summary) error
	// Why is recorded in the layout history.
	Why string
	// Timeout limits the change of the layout. Zero means one minute.
	Timeout time.Duration
}

// parallelRemoves is how many objects are removed at a time.
const parallelRemoves = 64

// Remove deletes a file system with all its files, and removes its bucket. It returns the state before
// the removal. It requires administrator rights, and fails with Busy while the file system has a
// writable mount. After a mount has died, Remove waits for one lease TTL. It fails with Invalid while the file system
// has an export.
//
// The superblock is deleted first, so the file system cannot be mounted after an interruption. An
// interrupted call can be repeated.
func Remove(ctx context.Context, c *client.Client, bucket string, o RemoveOptions) (Summary, error) {
	s, err := Summarize(ctx, c, bucket)
	if err != nil {
		return s, err
	}
	if err := requireAdmin(ctx, c, "remove"); err != nil {
		return s, err
	}
	if err := peer.Of(c).Layout().CheckUnexported(bucket); err != nil {
		return s, err
	}
	if err := requireSilence(ctx, c, &s); err != nil {
		return s, err
	}
	if o.Confirm != nil {
		if err := o.Confirm(&s); err != nil {
			return s, err
		}
	}
	if !c.Bucket(bucket).Creating {
		if err := removeSuperblock(ctx, c, &s); err != nil {
			return s, err
		}
		err = removeObjects(ctx, session(c), bucket)
	}
	if err == nil {
		ctx, cancel := context.WithTimeout(ctx, cmp.Or(o.Timeout, time.Minute))
		defer cancel()
		err = c.RemoveBucket(ctx, bucket, client.BucketOptions{FileSystem: true, Why: o.Why})
	}
	if err != nil {
		return s, fmt.Errorf("file system %s is partly removed, so run foci fs rm %s again: %w", bucket, bucket, err)
	}
	return s, nil
}

// removeSuperblock deletes the superblock to prevent new mounts. If a mount has started meanwhile, removeSuperblock
// puts the superblock back.
func removeSuperblock(ctx context.Context, c *client.Client, s *Summary) error {
	n := foci.Name{Bucket: s.Name, Key: fsformat.SuperKey}
	if err := requireNoRenewal(ctx, c, s); err != nil {
		return err
	}
	data, _, err := fscopy.Get(ctx, session(c), n)
	if err != nil && s.State == Ready {
		return err
	}
	var o client.PutOptions
	if info, err := session(c).Stat(ctx, n); err == nil {
		o.Meta = client.Meta(volume.KeepOrigin(&info))
	}
	if err := peer.Of(c).Layout().CheckUnexported(s.Name); err != nil { // An export may have been added during the confirmation.
		return err
	}
	if _, err := session(c).Remove(ctx, n); err != nil {
		return err
	}
	refusal := requireNoRenewal(ctx, c, s)
	if refusal == nil || s.State != Ready {
		return refusal
	}
	if _, err := session(c).Put(context.WithoutCancel(ctx), n, bytes.NewReader(data), int64(len(data)), o); err != nil {
		return fmt.Errorf("%w\nthe superblock was removed and could not be put back, so the file system cannot be mounted again: %w", refusal, err)
	}
	return refusal
}

func removeObjects(ctx context.Context, s *client.Session, bucket string) error {
	eg, ctx := errgroup.WithContext(ctx)
	eg.SetLimit(parallelRemoves)
	var listed error
	for item, err := range s.List(ctx, bucket, client.ListOptions{}) {
		if listed = cmp.Or(err, context.Cause(ctx)); listed != nil {
			break
		}
		eg.Go(func() error {
			_, err := s.Remove(ctx, foci.Name{Bucket: bucket, Key: item.Key})
			return err
		})
	}
	return cmp.Or(eg.Wait(), listed)
}
