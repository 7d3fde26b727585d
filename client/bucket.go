package client

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/status"
)

// Bucket is a bucket and where its objects are.
type Bucket struct {
	Name   string       `json:"name"`
	Groups []foci.Group `json:"groups"`
	// Retention is how much history is kept of its objects. Nil: what each node is configured to.
	Retention *Retention `json:"retention,omitempty"`
	// Creating: it is getting other groups, or another retention, and can neither be read nor
	// written yet.
	Creating bool `json:"creating,omitempty"`
	// Unknown says in a list why it is not known whether the bucket has objects. It was not
	// created, or was removed. Empty: it exists.
	Unknown string `json:"unknown,omitempty"`
}

// Retention is how much history is kept of each object of a bucket.
type Retention struct {
	Versions int           `json:"versions"` // earlier puts or removes, with their appends
	Age      time.Duration `json:"age_ns"`   // what was replaced is kept for so long at least
}

// BucketOptions are what a bucket is created with. They stay as they are as long as there
// is something in the bucket.
type BucketOptions struct {
	Groups    []foci.Group // none: the default groups or, of a bucket that was removed, those that it had
	Retention *Retention   // nil: what each node is configured to
	// DryRun only checks whether the bucket can be created.
	DryRun bool
	Why    string // for the history of the layout; up to 200 bytes
	// NoWait returns when the creation has begun. [Client.AwaitBucket] waits for its end.
	NoWait bool
}

// CreateBucket creates a bucket. Only one that is to have groups or a retention of its own needs
// that: others come into being with their first object. It needs the right of an
// administrator, and a majority of the keepers.
//
// It fails with Invalid if the bucket exists, or has objects, or had some whose removal is not
// forgotten yet, or has S3 versions. In these cases it changes nothing. The new bucket inherits no
// S3 settings from a removed bucket of the same name.
func (c *Client) CreateBucket(ctx context.Context, name string, o BucketOptions) error {
	if err := foci.ValidateBucket(name); err != nil {
		return err
	}
	_, known := c.layout.Load().Buckets[name]
	if !known { // else a node says more
		if err := c.emptied(ctx, name, false, "exists", "use another name"); err != nil {
			return err
		}
	}
	q := &status.BucketRequest{Name: name, Groups: o.Groups}
	if o.Retention != nil {
		q.Retention = &layout.Retention{Versions: o.Retention.Versions, Age: o.Retention.Age}
	}
	if err := c.prepareName(ctx, q, known && o.NoWait, o.DryRun); err != nil {
		return err
	}
	if err := c.changeBucket(ctx, q, &o); err != nil || o.DryRun || o.NoWait {
		return err
	}
	return c.AwaitBucket(ctx, name)
}

// quickLook limits how long CreateBucket with NoWait waits to read the bucket's S3 records.
const quickLook = 2 * time.Second

// prepareName makes sure that a new bucket inherits nothing from an earlier one. If quick is set,
// it skips the check when the default groups do not respond, so that a removed bucket can be
// recreated with NoWait even during an outage.
func (c *Client) prepareName(ctx context.Context, q *status.BucketRequest, quick, dryRun bool) error {
	look := ctx
	if quick {
		var cancel context.CancelFunc
		look, cancel = context.WithTimeout(ctx, quickLook)
		defer cancel()
	}
	records, err := c.readS3Records(look, q.Name)
	switch {
	case quick && foci.KindOf(err) == foci.NoQuorum:
		return nil
	case err != nil:
		return err
	case dryRun:
		return records.refuseVersions("exists")
	}
	return records.clearLeftovers(ctx, func() error { return c.changeBucket(ctx, q, &BucketOptions{DryRun: true}) })
}

// AwaitBucket waits until a bucket that is being created can be used. It fails with Invalid
// if the bucket could not be created.
func (c *Client) AwaitBucket(ctx context.Context, name string) error {
	for {
		l := c.layout.Load()
		b, known := l.Buckets[name]
		switch {
		case b.Creating != nil:
		case known && !b.Removed:
			return nil
		default:
			const why = "was not created"
			err := c.emptied(ctx, name, true, why, "use another name, or try again when the removal of its objects is forgotten, a day after it")
			return cmp.Or(err, error(&foci.Error{Kind: foci.Invalid, Where: "bucket " + name, Msg: why + ": something was written to it meanwhile, or it was given up", Fix: "try again"}))
		}
		until := c.peer.Now() + awaitAgain
		err := c.peer.AwaitLayout(ctx, l.Epoch+1, until)
		if ctx.Err() != nil || err != nil && c.peer.Now() < until { // or the client is closed
			return &foci.Error{
				Kind: foci.KindOf(err), Where: "bucket " + name, Err: err,
				Msg: "is still being created: too few groups have said that they have nothing of it",
				Fix: "see foci nodes for what is down; foci bucket rm gives the creation up",
			}
		}
	}
}

// awaitAgain is how long a client searches for one layout.
const awaitAgain = 5 * time.Second

// RemoveBucket removes an empty bucket that this package or an S3 client created, or cancels a
// creation that is in progress. It requires administrator rights and uses only the options DryRun
// and Why. It fails with Invalid if the bucket has objects, S3 versions or delete markers.
//
// RemoveBucket also removes the bucket's S3 settings, such as its policy, and aborts its open
// multipart uploads. If there were settings, it waits a second until no gateway has them cached.
// It removes nothing before the layout has changed. An interrupted call leaves an empty S3 bucket
// and can be repeated.
//
// An object that is put later creates the bucket again, on the groups that it had.
func (c *Client) RemoveBucket(ctx context.Context, name string, o BucketOptions) error {
	if err := foci.ValidateBucket(name); err != nil {
		return err
	}
	q := &status.BucketRequest{Name: name, Remove: true}
	if c.layout.Load().Buckets[name].Creating != nil {
		return c.changeBucket(ctx, q, &o)
	}
	if err := c.emptied(ctx, name, false, "is not removed", "remove its objects first"); err != nil {
		return err
	}
	records, err := c.readS3Records(ctx, name)
	if err != nil {
		return err
	}
	if err := records.refuseVersions("is not removed"); err != nil {
		return err
	}
	if records.marker.IsZero() && !records.hasSettings() && !records.hasUploads() {
		return c.changeBucket(ctx, q, &o)
	}
	return c.removeS3Bucket(ctx, q, &o, records)
}

// removeS3Bucket removes an empty bucket that has S3 records. The layout may not list it.
//
// The layout changes first, because the keepers may refuse the change, and a bucket that stays
// must keep its policy and uploads. The marker goes last, so that the bucket exists for S3 while
// it has any setting.
func (c *Client) removeS3Bucket(ctx context.Context, q *status.BucketRequest, o *BucketOptions, records *s3Records) error {
	listed := c.HasBucket(q.Name)
	if o.DryRun {
		if listed {
			return c.changeBucket(ctx, q, o)
		}
		return nil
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

// emptied returns an error that names some keys of a bucket if it has any.
func (c *Client) emptied(ctx context.Context, name string, removed bool, msg, fix string) error {
	const shown = 3
	page, err := c.Session(SessionOptions{}).ListPage(ctx, name, ListOptions{Limit: shown, Removed: removed})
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
	return &foci.Error{Kind: foci.Invalid, Where: "bucket " + name, Msg: msg + ": it has " + strings.Join(keys, ", "), Fix: fix}
}

// changeBucket has a node change the layout, and waits for the new one.
func (c *Client) changeBucket(ctx context.Context, q *status.BucketRequest, o *BucketOptions) error {
	var done *status.Change
	err := c.anyNode(func(n foci.NodeID) (err error) {
		done, err = c.peer.ChangeLayout(ctx, n, &status.ChangeRequest{Bucket: q, Why: cmp.Or(o.Why, "a client in Go")}, o.DryRun)
		return err
	})
	if err != nil || o.DryRun {
		return err
	}
	return c.peer.AwaitLayout(ctx, done.Epoch, c.peer.Now()+defaultTimeout)
}

// Bucket returns what the layout says of a bucket, whether it has objects or not.
func (c *Client) Bucket(name string) Bucket { return bucketOf(c.layout.Load(), name) }

// HasBucket reports whether a bucket was created, or is being created, and was not removed
// since. Others exist while they have objects.
func (c *Client) HasBucket(name string) bool { return wasCreated(c.layout.Load(), name) }

func wasCreated(l *layout.Snapshot, name string) bool {
	b, known := l.Buckets[name]
	return known && (!b.Removed || b.Creating != nil)
}

func bucketOf(l *layout.Snapshot, name string) Bucket {
	known := l.Buckets[name]
	b := Bucket{Name: name, Groups: slices.Clone(l.GroupsOf(name)), Creating: known.Creating != nil}
	r := known.Retention
	if b.Creating {
		b.Groups, r = slices.Clone(known.Creating.Groups), known.Creating.Retention
	}
	if r != nil {
		b.Retention = &Retention{Versions: r.Versions, Age: r.Age}
	}
	return b
}
