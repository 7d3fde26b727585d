// Package bucketcheck finds the objects and versions of a bucket that have too few reachable shards or copies.
//
// A check works without a quorum, because it is needed most when too many disks have failed:
//
//  1. It merges the listings of all backends that respond, and takes the newest state of each key.
//  2. It reads the key's log, noncurrent versions and manifest records from those backends. It reads no content.
//  3. It asks each group whether it holds each record and chunk as a full copy or as a shard.
//
// A backend that fails once counts as unavailable for the rest of the check. Memory use is one page of keys for each
// backend and a few manifest records.
//
// [Run] checks several keys at a time, and waits for those goroutines before it returns. A slow request also has a
// goroutine that probes its node, and is canceled when the request ends. One mutex guards the set of unavailable
// backends, and each key has a mutex for its counts. No mutex is held during a request.
package bucketcheck

import (
	"context"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
)

// State says whether a version can be read.
type State string

// The states, from the worst to the best.
const (
	// Unreadable means that a part of the content has too few reachable shards, and no reachable copy.
	Unreadable State = "unreadable"
	// NoQuorum means that all content is reachable, but too few of the key's replicas respond for a normal read.
	NoQuorum State = "no quorum"
	// Reduced means that the version survives fewer failures than the bucket's groups and code allow.
	Reduced State = "reduced"
	// Healthy means that the version survives as many failures as the bucket's groups and code allow.
	Healthy State = "healthy"
)

// Result describes one version of an object.
type Result struct {
	Key     string           `json:"key"`
	Version client.VersionID `json:"version_id,omitempty"` // Version is empty for an object without versions.
	Latest  bool             `json:"latest"`
	Size    uint64           `json:"size"`
	State   State            `json:"state"`
	// Spare is the number of further group failures that the version survives. In the states Unreadable and NoQuorum it
	// is negative, and its magnitude is the minimum number of groups that must return.
	Spare int `json:"spare"`
	// Lacking is the number of groups that have neither a reachable copy nor a reachable shard of a record. If the
	// version has several records, the field holds the maximum over those records. It can be positive for a healthy
	// version, because a read needs only one copy.
	Lacking int `json:"lacking"`
}

// Summary describes a finished check.
type Summary struct {
	Versions map[State]int64 // Versions counts the checked versions by state.
	// Unavailable names the backends that failed or are being filled, each with the reason.
	Unavailable []string
	// Partial reports that some token range had no quorum, so recent writes may have been overlooked.
	Partial bool
}

// Options select the keys to check.
type Options struct {
	Bucket string // Bucket must be a valid name.
	Prefix string // Prefix selects the keys that start with it.
	// Timeout is how long a backend may take to respond before it counts as unavailable. It must be positive.
	// A node that refuses connections counts as unavailable sooner.
	Timeout time.Duration
}

// keyWindow is the number of keys that are checked at a time.
const keyWindow = 16

// Run checks the versions of the selected keys, in key order. It calls the callback for every version that has content.
// Run fails with Denied, with NotFound if the bucket does not exist, with NoQuorum if no backend lists the bucket, or
// with the callback's error.
func Run(ctx context.Context, c *client.Client, o Options, each func(Result) error) (Summary, error) {
	bucket, prefix := o.Bucket, o.Prefix
	if len(prefix) > foci.MaxKeyLen {
		return Summary{}, foci.Errorf(foci.Invalid, "the prefix has %d bytes, but keys have at most %d", len(prefix), foci.MaxKeyLen)
	}
	r := &replicas{peer: peer.Of(c), bucket: bucket, timeout: o.Timeout, failed: map[foci.BackendID]error{}}
	sum, keys := Summary{Versions: map[State]int64{}}, &lister{replicas: r, prefix: prefix}
	outer := ctx
	running, ctx := errgroup.WithContext(ctx)
	ordered := make(chan chan Result, keyWindow)
	running.Go(func() error {
		defer close(ordered)
		for {
			k, err := keys.next(ctx)
			if k == nil {
				return err
			}
			results := make(chan Result, keyWindow)
			if err := send(ctx, ordered, results); err != nil {
				return err
			}
			running.Go(func() error {
				defer close(results)
				return r.checkKey(ctx, k, func(res Result) error { return send(ctx, results, res) })
			})
		}
	})
	running.Go(func() error {
		for results := range ordered {
			for res := range results {
				sum.Versions[res.State]++
				if err := each(res); err != nil {
					return err
				}
			}
		}
		return nil
	})
	if err := running.Wait(); err != nil {
		return sum, err
	}
	r.describe(&sum)
	if keys.after != "" || prefix != "" || sum.Partial {
		return sum, nil
	}
	if exists, err := c.Session(client.SessionOptions{}).BucketExists(outer, bucket); exists || err != nil {
		return sum, err
	}
	return sum, &foci.Error{Kind: foci.NotFound, Msg: "bucket " + bucket + " has no objects and was not created", Fix: "list the buckets with foci bucket ls"}
}

func send[T any](ctx context.Context, c chan<- T, v T) error {
	select {
	case c <- v:
		return nil
	case <-ctx.Done():
		return canceled(ctx)
	}
}

func canceled(ctx context.Context) error {
	return foci.Errorf(foci.Canceled, "the check was stopped: %w", context.Cause(ctx))
}

// describe adds the unavailable backends to the summary. No request may be running.
func (r *replicas) describe(sum *Summary) {
	l, health := r.peer.Layout(), layout.Health{Failed: map[foci.BackendID]bool{}}
	groups := l.GroupsOf(r.bucket)
	for i := range l.Backends {
		b := &l.Backends[i]
		if err := r.whyUnlisted(l, b.ID); err != nil && slices.Contains(groups, b.Group) && !l.IsUnused(b) {
			health.Failed[b.ID] = true
			sum.Unavailable = append(sum.Unavailable, describeBackend(l, b)+": "+err.Error())
		}
	}
	sum.Partial = l.Tolerance(groups, health).Disks < 0
}
