package lifecycle

import (
	"context"
	"errors"
	"net/url"
	"reflect"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/s3/objmeta"
	"github.com/foci-store/foci/internal/s3/s3xml"
	"github.com/foci-store/foci/internal/s3/upload"
	"github.com/foci-store/foci/internal/s3/versionstore"
)

// removesAtOnce is how many objects are removed at a time.
const removesAtOnce = 16

// record is the object that a server writes to claim a run.
var record = foci.Name{Bucket: upload.Reserved, Key: "lifecycle-run"}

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
	// Versioning returns s3xml.Enabled, s3xml.Suspended, or "" if versioning was never enabled.
	Versioning(ctx context.Context, bucket string) (string, error)
}

// Bucket is one run of a bucket's rules.
type Bucket struct {
	Name     string
	Settings Settings
	Versions versionstore.Store
	Uploads  upload.Store
	Now      time.Time // Now is when the run started.
}

var (
	errKept      = errors.New("the object has not expired")
	errWithdrawn = errors.New("the rule was changed or deleted")
)

// Run applies the rules in order. An error stops only the action in which it occurred; Run returns all
// errors.
func (b *Bucket) Run(ctx context.Context, rules []s3xml.LifecycleRule) error {
	var errs []error
	for i := range rules {
		if !rules[i].Enabled {
			continue
		}
		for _, action := range []func(context.Context, *s3xml.LifecycleRule) error{b.expireCurrent, b.expireVersions, b.abortUploads} {
			if err := action(ctx, &rules[i]); !errors.Is(err, errWithdrawn) {
				errs = append(errs, err)
			}
		}
	}
	return errors.Join(errs...)
}

// inForce fails with errWithdrawn if the bucket does not have the rule anymore.
func (b *Bucket) inForce(ctx context.Context, r *s3xml.LifecycleRule) error {
	rules, err := b.Settings.Rules(ctx, b.Name)
	if err == nil && !slices.ContainsFunc(rules, func(other s3xml.LifecycleRule) bool { return other.ID == r.ID && reflect.DeepEqual(other, *r) }) {
		return errWithdrawn
	}
	return err
}

// due reports whether a number of days has passed, counted from the next midnight UTC. It returns
// false if days is zero. It divides instead of multiplying, because days may not fit a time.Duration.
func (b *Bucket) due(since time.Time, days int) bool {
	const day = 24 * time.Hour
	midnight := since.Add(day - 1).Truncate(day)
	return days > 0 && int(b.Now.Sub(midnight)/day) >= days
}

// selects reports whether a version meets the size and tag conditions of a filter. A delete
// marker has size zero and no tags.
func selects(f *s3xml.LifecycleFilter, size int64, a *objmeta.Attributes) bool {
	tags, err := url.ParseQuery(a.Tags)
	for _, t := range f.Tags {
		if err != nil || !tags.Has(t.Key) || tags.Get(t.Key) != t.Value {
			return false
		}
	}
	return !slices.ContainsFunc(f.LargerThan, func(bound int64) bool { return size <= bound }) &&
		!slices.ContainsFunc(f.SmallerThan, func(bound int64) bool { return size >= bound })
}

// expired reports whether a rule expires a current object. An object with appends never expires,
// because it has no version for a compare-and-set.
func (b *Bucket) expired(r *s3xml.LifecycleRule, info *client.Info) bool {
	a := objmeta.Of(info)
	created := a.Created(info)
	due := b.due(created, r.ExpireDays) || !r.ExpireDate.IsZero() && created.Before(b.Now)
	return due && info.Appends == 0 && selects(&r.Filter, info.Size, a)
}

// expireCurrent applies Expiration by days or by date.
func (b *Bucket) expireCurrent(ctx context.Context, r *s3xml.LifecycleRule) error {
	if r.ExpireDays == 0 && (r.ExpireDate.IsZero() || b.Now.Before(r.ExpireDate)) {
		return nil
	}
	eg, ctx := errgroup.WithContext(ctx)
	eg.SetLimit(removesAtOnce)
	for item, err := range b.Versions.Session.List(ctx, b.Name, client.ListOptions{Prefix: r.Filter.Prefix, Meta: true}) {
		if err != nil {
			eg.Go(func() error { return err })
			break
		}
		info := client.Info{Name: foci.Name{Bucket: b.Name, Key: item.Key}, Version: item.Version, Size: item.Size, Appends: item.Appends, Meta: item.Meta}
		if !item.Removed && b.expired(r, &info) {
			eg.Go(func() error { return b.removeCurrent(ctx, r, &item) })
		}
	}
	return eg.Wait()
}

// removeCurrent removes an object unless it has changed since it was listed.
func (b *Bucket) removeCurrent(ctx context.Context, r *s3xml.LifecycleRule, item *client.Item) error {
	if err := b.inForce(ctx, r); err != nil {
		return err
	}
	status, err := b.Settings.Versioning(ctx, b.Name)
	if err != nil {
		return err
	}
	_, err = b.Versions.Remove(ctx, foci.Name{Bucket: b.Name, Key: item.Key}, status, func(info *client.Info, _ *objmeta.Attributes) error {
		if info == nil || info.Version != item.Version || !b.expired(r, info) {
			return errKept
		}
		return nil
	})
	if errors.Is(err, errKept) {
		return nil
	}
	return err
}

// expireVersions applies NoncurrentVersionExpiration and ExpiredObjectDeleteMarker. The listing
// may be stale, so it only finds the keys whose history is worth reading.
func (b *Bucket) expireVersions(ctx context.Context, r *s3xml.LifecycleRule) error {
	if r.NoncurrentDays == 0 && !r.ExpireMarkers {
		return nil
	}
	var done foci.Name
	for e, err := range b.Versions.List(ctx, b.Name, r.Filter.Prefix, "", "") {
		if err == nil && e.Object != done && (e.Marker && r.ExpireMarkers || b.due(e.Written(), r.NoncurrentDays)) {
			done, err = e.Object, b.expireHistory(ctx, r, e.Object)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (b *Bucket) expireHistory(ctx context.Context, r *s3xml.LifecycleRule, n foci.Name) error {
	h, err := b.Versions.History(ctx, n)
	if err != nil {
		return err
	}
	if r.ExpireMarkers && h.Marker != nil && len(h.Noncurrent) == 0 {
		return b.expireEntry(ctx, r, h.Marker)
	}
	// Remove the oldest version first, so that every version that remains after an interrupted run
	// still has its successor.
	for newer, v := range slices.Backward(h.Noncurrent) {
		if newer >= r.KeepNoncurrent && b.due(v.Since, r.NoncurrentDays) {
			if err := b.expireEntry(ctx, r, v.Entry); err != nil {
				return err
			}
		}
	}
	return nil
}

// expireEntry removes a version or delete marker if the rule's filter selects it.
func (b *Bucket) expireEntry(ctx context.Context, r *s3xml.LifecycleRule, e *versionstore.Entry) error {
	if !selects(&r.Filter, e.Size, objmeta.OfItem(&e.Item)) {
		return nil
	}
	if err := b.inForce(ctx, r); err != nil {
		return err
	}
	return b.Versions.Expire(ctx, e)
}

// abortUploads applies AbortIncompleteMultipartUpload. A rule with this action filters only by prefix.
func (b *Bucket) abortUploads(ctx context.Context, r *s3xml.LifecycleRule) error {
	if r.AbortDays == 0 {
		return nil
	}
	for u, err := range b.Uploads.Open(ctx, b.Name, r.Filter.Prefix, "", "") {
		if err == nil && b.due(u.Began, r.AbortDays) {
			err = b.abortUpload(ctx, r, u)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (b *Bucket) abortUpload(ctx context.Context, r *s3xml.LifecycleRule, u *upload.Upload) error {
	if err := b.inForce(ctx, r); err != nil {
		return err
	}
	if err := b.Uploads.End(ctx, u.Name, u.ID); err != nil {
		return err
	}
	return b.Uploads.Forget(ctx, u.ID)
}
