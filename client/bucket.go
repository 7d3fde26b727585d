package client

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/cluster/status"
)

// Bucket describes a bucket and the groups that store its objects.
type Bucket struct {
	Name   string       `json:"name"`
	Groups []foci.Group `json:"groups"`
	// Automatic reports that Foci chooses the bucket's disks. Each group then stands for one replica or shard.
	Automatic bool `json:"automatic,omitempty"`
	// FixedReplicas reports that the bucket keeps its number of replicas when the default changes.
	FixedReplicas bool `json:"fixed_replicas,omitempty"`
	// Retention is the bucket's history limit. If nil, each node's configuration applies.
	Retention *Retention `json:"retention,omitempty"`
	// Creating reports whether the bucket's groups or history limit are still being set up. Until then,
	// the bucket cannot be read or written.
	Creating bool `json:"creating,omitempty"`
	// Unknown is set if [Session.Buckets] could not check whether the bucket has objects, or could not read its
	// versioning state. It holds the error. If Unknown is empty, the bucket exists.
	Unknown string `json:"unknown,omitempty"`

	Versioning Versioning `json:"versioning,omitempty"`
	Quota      *Quota     `json:"quota,omitempty"` // Quota is nil if the bucket has no limits.
	// Encryption is the default encryption of new objects; see [BucketSettings].
	Encryption Encryption `json:"encryption,omitzero"`
	// Compression says which new writes are compressed. It is empty if compression is off.
	Compression Compression `json:"compression,omitempty"`
	// Erasure is nil if the bucket is replicated.
	Erasure *BucketErasure `json:"erasure,omitempty"`
	// ObjectLock is nil unless the bucket has object lock.
	ObjectLock *BucketLock `json:"object_lock,omitempty"`
	// FileSystem reports that the bucket holds a file system; see [BucketOptions].
	FileSystem bool `json:"file_system,omitempty"`
	// Export is nil unless the bucket shows the files of a file system; see [Client.AddExport].
	Export *Export `json:"export,omitempty"`
	// LowRedundancyAccepted tells foci doctor that it is acceptable for the bucket to depend on one node; see
	// [BucketSettings].
	LowRedundancyAccepted bool `json:"low_redundancy_accepted,omitempty"`
	// Migrating reports that the versions stored by release 0.3.0 are still being imported.
	Migrating bool `json:"migrating,omitempty"`
	// Created is when an S3 client or [Session.RegisterBucket] created the bucket, or when the bucket got
	// its first S3 setting. It is zero if that time is not known.
	Created time.Time `json:"created,omitzero"`
}

// Retention is a bucket's history limit: how much history is kept of each object. It is unrelated to the retention of object lock.
type Retention struct {
	Versions int           `json:"versions"` // Versions is the number of earlier puts or removes to keep, with their appends.
	Age      time.Duration `json:"age_ns"`   // Age is the minimum time for which replaced content is kept.
}

// BucketOptions are the options for creating a bucket. To change them later, use
// [Client.SetBucket] or the command foci bucket set.
type BucketOptions struct {
	Groups    []foci.Group // Groups defaults to the cluster's default groups.
	Retention *Retention   // Retention is the history limit, and defaults to each node's configuration.
	// Replicas is the number of replicas in a cluster with automatic placement. It cannot be combined with Groups or an
	// erasure code.
	Replicas int
	// Erasure is an erasure code such as "4+2", which needs one group for each shard, or [ErasureOff] for replication.
	// If Erasure is empty, the bucket gets the cluster's default code (see foci help redundancy), unless Groups differs
	// from that code's groups. Groups may be empty if the code needs every group of the cluster, or if the cluster has
	// automatic placement.
	Erasure string
	// ErasureMinSize is the object size in bytes above which objects are erasure-coded. It must be between 16 KiB and
	// 256 KiB. It defaults to 256 KiB (16 KiB with a wide code such as 8+2).
	ErasureMinSize int64
	// AcceptLowerRedundancy must be set to use a code with one parity shard. Such a code loses data when two disks
	// fail.
	AcceptLowerRedundancy bool
	// Compression says which writes are compressed. It defaults to [Client.DefaultCompression].
	Compression Compression
	// Versioning, ObjectLock, Encryption and Quota are described in [BucketSettings]. ObjectLock also enables versioning.
	// If Encryption is nil, the cluster's default encryption applies.
	Versioning Versioning
	ObjectLock *BucketLock
	Encryption *Encryption
	Quota      *Quota
	// FileSystem marks the bucket as the store of a file system. Replicas then refuse all changes
	// that do not come from a mount or package focifs. The bucket keeps no history, so Retention
	// must be nil, and it cannot have versioning. All nodes must support file systems.
	//
	// For RemoveBucket, FileSystem must be true if the bucket holds a file system, and false otherwise.
	FileSystem bool
	// DryRun only checks whether the bucket can be created.
	DryRun bool
	Why    string // Why is a reason of up to 200 bytes, which is recorded in the layout history.
	// NoWait returns as soon as the creation has started. Use [Client.AwaitBucket] to wait for it. The
	// creation then fails if tombstones tie the name to another placement.
	NoWait bool
}

// AwaitBucket waits until a bucket that is being created can be used. It fails with Invalid
// if the bucket could not be created.
func (c *Client) AwaitBucket(ctx context.Context, name string) error {
	for {
		l := c.layout.Load()
		switch {
		case l.Buckets[name].Creating != nil:
		case l.IsCreated(name):
			return nil
		default:
			const why = "was not created"
			err := c.Session(SessionOptions{}).requireEmpty(ctx, name, true, why, "use another name, or try again a day after its objects were removed, when their tombstones have expired")
			return cmp.Or(err, error(&foci.Error{Kind: foci.Invalid, Where: "bucket " + name, Msg: why + ": an object was written to the bucket during the creation, or the creation was canceled", Fix: "try again"}))
		}
		until := c.peer.Now() + layoutAttemptTimeout
		err := c.peer.AwaitLayout(ctx, l.Epoch+1, until)
		if ctx.Err() != nil || err != nil && c.peer.Now() < until { // The wait also ends early if the client is closed.
			return &foci.Error{
				Kind: foci.KindOf(err), Where: "bucket " + name, Err: err,
				Msg: "is still being created: too few groups have confirmed that they hold no objects of the bucket",
				Fix: "run foci node ls to see which nodes are down, or cancel the creation with foci bucket rm",
			}
		}
	}
}

// layoutAttemptTimeout is how long one attempt to get the next layout may take.
const layoutAttemptTimeout = 5 * time.Second

// RemoveBucket removes an empty bucket that this package or an S3 client created, or cancels a
// creation that is in progress. It requires administrator rights and uses only the options DryRun,
// Why and FileSystem. It fails with Invalid if the bucket has objects, versions or delete markers, and with Busy
// while an S3 access log is being delivered to the bucket.
//
// RemoveBucket also removes the bucket's S3 settings, such as its policy, and aborts its open multipart uploads. The
// nodes free the parts of those uploads when the parts expire. It clears the versioning state, the quota and the
// compression. If the bucket had S3 settings, RemoveBucket waits one second, so that the settings expire from the
// gateways' caches. It removes nothing before the layout has changed. An interrupted call leaves an empty S3 bucket and
// can be repeated.
//
// A later put to the same bucket name creates the bucket again. The cluster remembers the removed bucket's groups,
// history limit and erasure code until no objects or tombstones remain under that name. If that redundancy is not the
// default, such a put fails with Invalid until the bucket has been created again.
func (c *Client) RemoveBucket(ctx context.Context, name string, o BucketOptions) error {
	if err := foci.ValidateBucket(name); err != nil {
		return err
	}
	q := &status.BucketRequest{Name: name, Remove: true, FileSystem: o.FileSystem}
	if c.layout.Load().Buckets[name].Creating != nil {
		return c.changeBucket(ctx, q, &o)
	}
	s := c.Session(SessionOptions{})
	var listing errgroup.Group
	listing.Go(func() error { return s.requireRemovable(ctx, name) })
	records, errRecords := s.readS3Records(ctx, name)
	errContent := listing.Wait() // If the client's layout was outdated, the listing has refreshed it.
	if err := cmp.Or(c.layout.Load().CheckRemoval(name, o.FileSystem), errContent, errRecords); err != nil {
		return err
	}
	if err := records.refuseVersions("cannot be removed"); err != nil {
		return err
	}
	if records.marker.IsZero() && !records.hasSettings() && !records.hasUploads() {
		return c.changeBucket(ctx, q, &o)
	}
	remove := func(ctx context.Context) error { return c.removeS3Bucket(ctx, q, &o, records) }
	if o.DryRun {
		return remove(ctx)
	}
	return c.withoutDeliveries(ctx, name, remove)
}

// removeS3Bucket removes an empty bucket that has S3 records. The bucket need not be listed in the
// layout.
//
// The layout changes first, because the keepers may refuse the change, and a bucket that stays must
// keep its policy and uploads. The marker (the record that makes the bucket exist for S3) is removed
// last, so that the bucket exists as long as it has any setting.
func (c *Client) removeS3Bucket(ctx context.Context, q *status.BucketRequest, o *BucketOptions, records *s3Records) error {
	listed := c.HasBucket(q.Name) || c.layout.Load().Buckets[q.Name].Implicit
	if o.DryRun {
		if listed {
			return c.changeBucket(ctx, q, o)
		}
		return nil
	}
	if !listed && !records.hasSettings() && !records.hasUploads() {
		return records.removeMarker(ctx) // The removal is conditional, so there is no need to check that the snapshot is still current.
	}
	if err := records.confirm(ctx); err != nil {
		return err
	}
	if listed {
		if err := records.ensureMarker(ctx); err != nil {
			return err
		}
		if err := c.changeBucket(ctx, q, o); err != nil {
			return err
		}
	}
	if err := records.clear(ctx); err != nil {
		return err
	}
	if err := records.removeMarker(ctx); err != nil {
		return err
	}
	return records.awaitGateways(ctx)
}

// requireEmpty returns nil if the bucket is empty, and otherwise an error that names some of its
// keys. If countTombstones is true, the tombstones of removed objects count as keys.
func (s *Session) requireEmpty(ctx context.Context, name string, countTombstones bool, msg, fix string) error {
	const shown = 3
	page, err := s.ListPage(ctx, name, ListOptions{Limit: shown, Removed: countTombstones})
	if err != nil || len(page.Items) == 0 {
		return err
	}
	var keys []string
	for _, i := range page.Items {
		key := fmt.Sprintf("%q", foci.Clip(i.Key))
		if i.Removed {
			key += " (removed)"
		}
		keys = append(keys, key)
	}
	if page.Next != "" {
		keys = append(keys, "and others")
	}
	return &foci.Error{Kind: foci.Invalid, Where: "bucket " + name, Msg: msg + ": the bucket contains " + strings.Join(keys, ", "), Fix: fix}
}

// requireRemovable fails if a bucket has objects, noncurrent versions or delete markers.
func (s *Session) requireRemovable(ctx context.Context, name string) error {
	for v, err := range s.ListVersions(ctx, name, ListVersionsOptions{Limit: 1}) {
		if err != nil {
			return err
		}
		if err := s.requireEmpty(ctx, name, false, "cannot be removed", "remove its objects first"); err != nil {
			return err
		}
		return &foci.Error{
			Kind: foci.Invalid, Where: "bucket " + name, Msg: fmt.Sprintf("cannot be removed: the bucket has versions or delete markers, such as those of %q", foci.Clip(v.Key)),
			Fix: "list them with foci ls --versions, and delete them with foci rm -r --versions",
		}
	}
	return nil
}

// changeBucket asks a node to create or remove a bucket; see [Client.changeLayout].
func (c *Client) changeBucket(ctx context.Context, q *status.BucketRequest, o *BucketOptions) error {
	err := c.changeLayout(ctx, &status.ChangeRequest{Bucket: q, Why: cmp.Or(o.Why, peer.DefaultWhy)}, o.DryRun)
	if err == nil && q.Remove && !o.DryRun { // A client that gets an older layout would write into the removed bucket's placement.
		c.peer.AwaitConnected(ctx, c.layout.Epoch())
	}
	return err
}

// changeLayout asks a node to change the layout, and waits until the client has the new layout.
func (c *Client) changeLayout(ctx context.Context, q *status.ChangeRequest, dryRun bool) error {
	var done *status.Change
	err := c.peer.AnyNode(func(n foci.NodeID) (err error) {
		done, err = c.watch().ChangeLayout(ctx, c.peer, n, q, dryRun)
		return err
	})
	if err != nil || dryRun {
		return err
	}
	return c.peer.AwaitLayout(ctx, done.Epoch, c.peer.Now()+defaultTimeout)
}

// Bucket returns a bucket's placement and history limit according to the layout. The bucket need not
// exist.
func (c *Client) Bucket(name string) Bucket { return bucketOf(c.layout.Load(), name) }

// HasBucket reports whether the layout lists a bucket as created or being created. It returns false
// for buckets that an S3 client created or that exist only because they have objects; use
// [Session.BucketExists] to include those buckets.
func (c *Client) HasBucket(name string) bool { return c.layout.Load().IsCreated(name) }

func bucketOf(l *layout.Snapshot, name string) Bucket {
	known := l.Buckets[name]
	b := Bucket{Name: name, Groups: slices.Clone(l.GroupsOf(name)), Creating: known.Creating != nil, Erasure: erasureOf(l, name, &known)}
	b.addSettings(&known)
	b.Compression, b.Encryption = compressionOf(l.CompressionOf(name)), Encryption{Key: l.EncryptionOf(name)}
	b.Automatic, b.FixedReplicas = !l.IsPinned(name), known.FixedReplicas
	r := known.HistoryLimit
	if b.Creating {
		b.FixedReplicas, b.Compression = known.Creating.FixedReplicas, compressionOf(known.Creating.Compression)
		b.Groups, r = slices.Clone(known.Creating.Groups), known.Creating.HistoryLimit
	}
	if r != nil {
		b.Retention = &Retention{Versions: r.Versions, Age: r.Age}
	}
	return b
}
