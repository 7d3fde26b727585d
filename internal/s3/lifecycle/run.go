package lifecycle

import (
	"context"
	"errors"
	"reflect"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/s3/objmeta"
	"github.com/foci-store/foci/internal/s3/s3xml"
	"github.com/foci-store/foci/internal/s3/upload"
)

// removesAtOnce is how many objects are removed at a time.
const removesAtOnce = 16

// record is the object that a server writes to claim a run.
var record = foci.Name{Bucket: reserved.Bucket, Key: reserved.LifecycleRun}

// Claim reports whether this server should run the rules now. It returns true for at most one
// server of the cluster in each period of the given length.
func Claim(ctx context.Context, s *client.Session, now time.Time, every time.Duration) (bool, error) {
	o := client.PutOptions{IfAbsent: true}
	info, err := s.Stat(ctx, record)
	switch {
	case err == nil:
		o = client.PutOptions{IfVersion: info.Version}
	case foci.KindOf(err) != foci.NotFound:
		return false, err
	}
	if err == nil && now.Sub(time.Unix(0, info.Version.Time)) < every {
		return false, nil
	}
	_, err = s.Put(ctx, record, strings.NewReader(""), 0, o)
	if foci.KindOf(err) == foci.PreconditionFailed {
		return false, nil
	}
	return err == nil, err
}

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

// Run applies the rules in order. An error stops only the action in which it occurred; Run returns all
// errors.
func (b *Bucket) Run(ctx context.Context, rules []s3xml.LifecycleRule) error {
	var errs []error
	for i := range rules {
		if !rules[i].Enabled {
			continue
		}
		for _, action := range []func(context.Context, rule) error{b.expireCurrent, b.expireVersions, b.abortUploads} {
			if err := action(ctx, rule{&rules[i], b.Now}); !errors.Is(err, errWithdrawn) {
				errs = append(errs, err)
			}
		}
	}
	return errors.Join(errs...)
}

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
func (b *Bucket) expireCurrent(ctx context.Context, r rule) error {
	if !r.expiresObjects() {
		return nil
	}
	eg, ctx := errgroup.WithContext(ctx)
	eg.SetLimit(removesAtOnce)
	for item, err := range b.Session.List(ctx, b.Name, client.ListOptions{Prefix: r.Filter.Prefix, Meta: true}) {
		if err != nil {
			eg.Go(func() error { return err })
			break
		}
		if info := objmeta.ItemInfo(b.Name, &item); !item.Removed && r.expired(&info) {
			eg.Go(func() error { return b.removeCurrent(ctx, r, &info) })
		}
	}
	return eg.Wait()
}

// removeCurrent removes an object unless it has changed since it was listed.
func (b *Bucket) removeCurrent(ctx context.Context, r rule, info *client.Info) error {
	if err := b.inForce(ctx, r); err != nil {
		return err
	}
	_, err := b.Session.Delete(ctx, info.Name, client.Condition{IfVersion: info.Version})
	if foci.KindOf(err) == foci.PreconditionFailed {
		return nil
	}
	return err
}

// abortUploads applies AbortIncompleteMultipartUpload. A rule with this action filters only by prefix.
func (b *Bucket) abortUploads(ctx context.Context, r rule) error {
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
