package migrate

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/s3/oldversions"
)

const (
	parallelKeys = 8               // keys that are migrated at a time
	checkEvery   = 5 * time.Second // how often Run looks for migrating buckets in the layout
	searchEvery  = 12              // Run looks for unmigrated buckets at every twelfth check
	why          = "migration of the versions of an earlier release"
)

// Migrator migrates versions. Its session needs the rights of a node or an administrator.
type Migrator struct{ Session *client.Session }

func (m Migrator) peer() *peer.Peer       { return peer.Of(m.Session.Client()) }
func (m Migrator) old() oldversions.Store { return oldversions.Store{Session: m.Session} }

// Begin starts the migration of a bucket, unless the layout already has the bucket's versioning state
// or no earlier release has set one. It fails if a node is not upgraded or a backup is being restored.
func (m Migrator) Begin(ctx context.Context, bucket string) error {
	if m.Session.Client().Bucket(bucket).Versioning != client.VersioningOff {
		return nil
	}
	b, err := m.Session.StatBucket(ctx, bucket)
	if foci.KindOf(err) == foci.NotFound || err == nil && b.Versioning == client.VersioningOff {
		return nil
	}
	if err == nil {
		err = RefuseRestore(ctx, m.Session)
	}
	if err != nil {
		return err
	}
	change := &layout.BucketChange{Name: bucket, Versioning: record.VersioningEnabled, IfOff: true, Legacy: true}
	if b.Versioning == client.VersioningSuspended {
		change.Versioning = record.VersioningSuspended
	}
	return m.peer().SetBucket(ctx, change, why)
}

// Prefix migrates the keys of a migrating bucket that begin with prefix. If prefix is empty, it
// also ends the bucket's migration.
func (m Migrator) Prefix(ctx context.Context, bucket, prefix string) error {
	if err := RefuseRestore(ctx, m.Session); err != nil {
		return err
	}
	eg, keyCtx := errgroup.WithContext(ctx)
	eg.SetLimit(parallelKeys)
	err := m.unmigrated(keyCtx, bucket, prefix, func(key string) {
		eg.Go(func() error { return m.Key(keyCtx, foci.Name{Bucket: bucket, Key: key}) })
	})
	if failed := eg.Wait(); failed != nil {
		err = failed // this error also ended the search
	}
	switch {
	case !m.Session.Client().Bucket(bucket).Migrating: // another process has finished the bucket
		return nil
	case err != nil || prefix != "":
		return err
	}
	return m.finish(ctx, bucket)
}

// unmigrated calls found for each key that has old records, and for each current object that has its
// version ID only in its metadata.
func (m Migrator) unmigrated(ctx context.Context, bucket, prefix string, found func(key string)) error {
	last := ""
	for e, err := range m.old().List(ctx, bucket, prefix, "") {
		if err != nil {
			return err
		}
		if e.Object.Key != last {
			last = e.Object.Key
			found(last)
		}
	}
	for item, err := range m.Session.List(ctx, bucket, client.ListOptions{Prefix: prefix, Meta: true}) {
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
		return errors.Join(err, &foci.Error{Kind: foci.Busy, Where: "bucket " + bucket, Msg: "old version records are left", Fix: "upgrade all S3 gateways"})
	}
	if _, err := m.Session.Remove(ctx, reserved.Name(reserved.Versioning, bucket)); err != nil {
		return err
	}
	done := false
	if err := m.peer().SetBucket(ctx, &layout.BucketChange{Name: bucket, Migrating: &done}, why); foci.KindOf(err) != foci.NotFound {
		return err
	}
	return nil // the bucket was removed
}

// Run migrates all buckets until ctx ends. Every node calls Run, but only the first node of the layout
// that is up does the work.
func (m Migrator) Run(ctx context.Context, self foci.NodeID, log *slog.Logger) {
	tick := time.NewTicker(checkEvery)
	defer tick.Stop()
	logged := "" // the last error, so that a rolling upgrade does not repeat it
	for round := 1; ; round++ {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		if !m.isFirst(self) {
			continue
		}
		var err error
		if round%searchEvery == 0 {
			err = m.beginAll(ctx)
		}
		if err = errors.Join(err, m.continueAll(ctx, log)); err != nil && ctx.Err() == nil && err.Error() != logged {
			logged = err.Error()
			log.Warn("the versions of an earlier release are not migrated yet; will retry", "err", err)
		}
	}
}

// isFirst reports whether no node that precedes self in the layout is up.
func (m Migrator) isFirst(self foci.NodeID) bool {
	l := m.peer().Layout()
	if l == nil {
		return false
	}
	for i := range l.Nodes {
		if id := l.Nodes[i].ID; id == self || m.peer().Paths().IsUp(id) {
			return id == self
		}
	}
	return false
}

// beginAll starts the migration of every bucket whose versioning state an earlier release has set.
func (m Migrator) beginAll(ctx context.Context) error {
	for item, err := range m.Session.List(ctx, reserved.Bucket, client.ListOptions{Prefix: reserved.Versioning}) {
		if foci.KindOf(err) == foci.NoQuorum {
			return nil // an outage is reported elsewhere, and most clusters have nothing to migrate
		}
		if err == nil {
			err = m.Begin(ctx, strings.TrimPrefix(item.Key, reserved.Versioning))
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
		if err := m.Prefix(ctx, name, ""); err != nil {
			errs = append(errs, err)
			continue
		}
		log.Info("the versions of an earlier release are migrated", "bucket", name)
	}
	return errors.Join(errs...)
}
