package lifecycle

import (
	"cmp"
	"context"
	"errors"
	"reflect"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/objmeta"
	"github.com/foci-store/foci/internal/buckets/upload"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/s3proto/s3xml"
)

// removesAtOnce is how many objects are removed at a time.
const removesAtOnce = 16

// checkpointKeys is the number of listed keys between two checkpoints.
const checkpointKeys = 1000

// Settings reads the settings of buckets. It is called for each removal, so it should cache.
type Settings interface {
	// Rules returns a bucket's lifecycle rules, or nil if it has none.
	Rules(ctx context.Context, bucket string) ([]s3xml.LifecycleRule, error)
}

// Bucket is one run of a bucket's rules.
type Bucket struct {
	Name     string
	Settings Settings
	Session  *client.Session
	Now      time.Time // Now is when the run started.
}

var errWithdrawn = errors.New("the rule was changed or deleted")

// cursor is an action's position among the keys of its bucket.
type cursor struct {
	// after holds a key. The action begins with the keys that sort after it.
	after string
	// reached is called when the action is complete for all keys up to the given key. If the call fails, the action
	// returns that error.
	reached func(key string) error
}

// actions lists the actions of a rule, in the order in which they run. [Position] stores an index of this list.
var actions = [...]func(*Bucket, context.Context, rule, cursor) error{(*Bucket).expireCurrent, (*Bucket).expireVersions, (*Bucket).abortUploads}

// inForce fails with errWithdrawn if the bucket does not have the rule anymore.
func (b *Bucket) inForce(ctx context.Context, r rule) error {
	rules, err := b.Settings.Rules(ctx, b.Name)
	if err == nil && !slices.ContainsFunc(rules, func(other s3xml.LifecycleRule) bool {
		return other.ID == r.ID && reflect.DeepEqual(&other, r.LifecycleRule)
	}) {
		return errWithdrawn
	}
	return err
}

// expireCurrent applies Expiration by days or by date.
func (b *Bucket) expireCurrent(ctx context.Context, r rule, at cursor) error {
	if !r.expiresObjects() {
		return nil
	}
	var expired []client.Info
	listed := 0
	for item, err := range b.Session.List(ctx, b.Name, client.ListOptions{Prefix: r.Filter.Prefix, After: at.after, Meta: true}) {
		if err != nil {
			return err
		}
		if info := objmeta.ItemInfo(b.Name, &item); !item.Removed && r.expired(&info) {
			expired = append(expired, info)
		}
		listed++
		if listed%checkpointKeys != 0 {
			continue
		}
		if err := b.removeAll(ctx, r, expired); err != nil {
			return err
		}
		if err := at.reached(item.Key); err != nil {
			return err
		}
		expired = expired[:0]
	}
	return b.removeAll(ctx, r, expired)
}

// removeAll removes current objects concurrently, and stops at the first error.
func (b *Bucket) removeAll(ctx context.Context, r rule, expired []client.Info) error {
	eg, removing := errgroup.WithContext(ctx)
	eg.SetLimit(removesAtOnce)
	for i := 0; i < len(expired) && removing.Err() == nil; i++ {
		eg.Go(func() error { return b.removeCurrent(removing, r, &expired[i]) })
	}
	return cmp.Or(eg.Wait(), ctx.Err())
}

// removeCurrent removes an object unless it has changed since it was listed.
func (b *Bucket) removeCurrent(ctx context.Context, r rule, info *client.Info) error {
	remove := func(ctx context.Context) (client.Result, error) {
		return b.Session.Delete(ctx, info.Name, client.Condition{IfVersion: info.Version})
	}
	// A version cannot identify content with appends, because a delayed append can be older than the newest append. Written
	// and the condition of an opened object both cover all of the object's transactions.
	if info.Appends > 0 {
		o, err := b.Session.Open(ctx, info.Name, client.OpenOptions{})
		if err != nil {
			return foci.Except(err, foci.NotFound)
		}
		defer o.Close()
		if opened := o.Info(); opened.Written != info.Written || opened.Appends != info.Appends {
			return nil
		}
		remove = o.RemoveIfUnchanged
	}
	if err := b.inForce(ctx, r); err != nil {
		return err
	}
	_, err := remove(peer.WithWriter(ctx, foci.Writer{Name: "lifecycle", Via: foci.ViaNode}))
	return foci.Except(err, foci.PreconditionFailed)
}

// abortUploads applies AbortIncompleteMultipartUpload. A rule with this action filters only by prefix.
// Open uploads are few, so an interrupted run lists them again.
func (b *Bucket) abortUploads(ctx context.Context, r rule, _ cursor) error {
	if r.AbortDays == 0 {
		return nil
	}
	store := upload.Store{Session: b.Session}
	for u, err := range store.Open(ctx, b.Name, r.Filter.Prefix, "", "") {
		if err == nil && r.due(u.Began, r.AbortDays) {
			if err = b.inForce(ctx, r); err == nil {
				err = store.Abort(ctx, u)
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}
