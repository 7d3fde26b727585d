package versions

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/buckets/oldversions"
	"github.com/foci-store/foci/internal/buckets/restoring"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/protocol/reserved"
)

const (
	parallelKeys = 8               // keys that are migrated at a time
	checkEvery   = time.Second     // how often Run looks for migrating buckets in the layout
	searchEvery  = time.Minute     // how often Run looks for unmigrated buckets
	retryEvery   = 5 * time.Second // delay after an error
)

// Migrator migrates versions. Its session needs the rights of a node or an administrator.
type Migrator struct{ Session *client.Session }

func (m Migrator) peer() *peer.Peer       { return peer.Of(m.Session.Client()) }
func (m Migrator) old() oldversions.Store { return oldversions.Store{Session: m.Session} }

// Bucket imports the versions of a migrating bucket, and ends its migration.
func (m Migrator) Bucket(ctx context.Context, bucket string) error {
	if err := restoring.Refuse(ctx, m.Session); err != nil {
		return err
	}
	var eg errgroup.Group // A key that keeps failing must not hold up the other keys.
	eg.SetLimit(parallelKeys)
	err := m.unmigrated(ctx, bucket, func(key string) {
		eg.Go(func() error { return m.key(ctx, foci.Name{Bucket: bucket, Key: key}) })
	})
	err = errors.Join(eg.Wait(), err)
	switch {
	case !m.Session.Client().Bucket(bucket).Migrating: // another process has finished the bucket
		return nil
	case err != nil:
		return err
	}
	return m.finish(ctx, bucket)
}

// unmigrated calls found for each key that has old records, and for each current object that has its
// version ID only in its metadata.
func (m Migrator) unmigrated(ctx context.Context, bucket string, found func(key string)) error {
	last := ""
	for e, err := range m.old().List(ctx, bucket, "", "") {
		if err != nil {
			return err
		}
		if e.Object.Key != last {
			last = e.Object.Key
			found(last)
		}
	}
	for item, err := range m.Session.List(ctx, bucket, client.ListOptions{Meta: true}) {
		if err != nil {
			return err
		}
		if item.VersionID == client.NullVersion && !storedID(item.Meta).IsZero() {
			found(item.Key)
		}
	}
	return nil
}

// finish ends the migration of a bucket that has no old records left.
func (m Migrator) finish(ctx context.Context, bucket string) error {
	if left, err := m.old().Any(ctx, bucket); err != nil || left {
		return errors.Join(err, &foci.Error{Kind: foci.Busy, Where: "bucket " + bucket, Msg: "old version records are left"})
	}
	if _, err := m.Session.Remove(ctx, reserved.Name(reserved.Versioning, bucket)); err != nil {
		return err
	}
	done := false
	if err := m.peer().SetBucket(ctx, &layout.BucketChange{Name: bucket, Migrating: &done}, oldversions.Why, nil); foci.KindOf(err) != foci.NotFound {
		return err
	}
	return nil // the bucket was removed
}

// Run migrates all buckets until ctx ends. Every node calls Run, but only the first node of the layout
// that is up does the work.
func (m Migrator) Run(ctx context.Context, self foci.NodeID, log *slog.Logger) {
	var searched time.Time
	logged := "" // logged is the last error, which is not logged again.
	for delay := checkEvery; wait.For(ctx, delay); {
		delay = checkEvery
		if !m.peer().IsFirstUp(self) {
			continue
		}
		var err error
		if time.Since(searched) >= searchEvery {
			searched = time.Now()
			err = m.beginAll(ctx)
		}
		err = errors.Join(err, m.continueAll(ctx, log))
		if err == nil || ctx.Err() != nil {
			continue
		}
		delay = retryEvery
		if err.Error() != logged {
			logged = err.Error()
			log.Warn("the versions of an earlier release are not migrated yet; will retry", "err", err)
		}
	}
}

// beginAll starts the migration of every bucket whose versioning state an earlier release has set.
func (m Migrator) beginAll(ctx context.Context) error {
	for item, err := range m.Session.List(ctx, reserved.Bucket, client.ListOptions{Prefix: reserved.Versioning}) {
		if foci.KindOf(err) == foci.NoQuorum {
			return nil // an outage is reported elsewhere, and most clusters have nothing to migrate
		}
		if err == nil {
			err = m.old().Begin(ctx, strings.TrimPrefix(item.Key, reserved.Versioning))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// continueAll migrates the buckets that the layout marks as migrating.
func (m Migrator) continueAll(ctx context.Context, log *slog.Logger) error {
	var errs []error
	for name, b := range m.peer().Layout().Buckets {
		if !b.Migrating {
			continue
		}
		if err := m.Bucket(ctx, name); err != nil {
			errs = append(errs, err)
			continue
		}
		log.Info("the versions of an earlier release are migrated", "bucket", name)
	}
	return errors.Join(errs...)
}
