package portal

import (
	"context"
	"errors"
	"reflect"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/bucketadmin"
	"github.com/foci-store/foci/internal/buckets/lifecycle"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/console"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/s3/access"
	"github.com/foci-store/foci/internal/s3/accesslog"
	"github.com/foci-store/foci/internal/s3proto/s3xml"
)

// personBuckets implements [console.Buckets] for a person. Each method authorizes the equivalent S3 operations first.
//
// An administrator acts with the view's own client, and needs no grant, so only a Deny can refuse an operation. For
// everyone else, the node makes the request, as its S3 gateway would. Only an administrator may change the settings
// that have no S3 equivalent.
type personBuckets struct {
	visit  *visit
	admin  bool
	native console.NativeBuckets
}

// Buckets implements [console.Visit].
func (v *visit) Buckets() console.Buckets {
	if v.view.client.Rights.Allows(rights.Admin, "") {
		return &personBuckets{visit: v, admin: true, native: console.NativeBuckets{Session: v.view.own}}
	}
	// A person who is not an administrator must not use up the disk space that is reserved for revocations.
	ordinary := peer.With(v.users.Session, peer.Options{Ordinary: true})
	return &personBuckets{visit: v, native: console.NativeBuckets{Session: ordinary}}
}

// Authorize implements [console.Buckets].
func (b *personBuckets) Authorize(ctx context.Context, operation, name string) error {
	return b.visit.decide(ctx, access.Query{Operation: operation, Bucket: name, Implied: b.admin})
}

func (b *personBuckets) authorizeAll(ctx context.Context, name string, operations ...string) error {
	for _, operation := range operations {
		if err := b.Authorize(ctx, operation, name); err != nil {
			return err
		}
	}
	return nil
}

// revealingOperations lists the operations of the settings pages whose responses show that a bucket exists.
var revealingOperations = []string{
	"HeadBucket", "GetBucketVersioning", "GetBucketEncryption", "GetObjectLockConfiguration", "GetBucketLifecycleConfiguration", "DeleteBucket",
}

// checkKnown fails unless the person is allowed to know whether a bucket exists.
func (b *personBuckets) checkKnown(ctx context.Context, name string) error {
	if b.admin || access.Visible(b.visit.Client(), name) {
		return nil
	}
	for _, operation := range revealingOperations {
		if err := b.Authorize(ctx, operation, name); foci.KindOf(err) != foci.Denied {
			return err
		}
	}
	return foci.Errorf(foci.Denied, "you have no rights on a bucket of this name")
}

// Stat implements [console.Buckets]. The result is at least as new as the layout of the view's own client.
func (b *personBuckets) Stat(ctx context.Context, name string) (client.Bucket, error) {
	if err := b.checkKnown(ctx, name); err != nil {
		return client.Bucket{}, err
	}
	p, seen := peer.Of(b.native.Session.Client()), peer.Of(b.visit.view.own.Client()).Layout()
	if err := p.AwaitLayout(ctx, seen.Epoch, p.Now()+requestTimeout); err != nil {
		return client.Bucket{}, err
	}
	return b.native.Stat(ctx, name)
}

// Create implements [console.Buckets]. Without the admin right, the bucket is the same as one from CreateBucket.
func (b *personBuckets) Create(ctx context.Context, name string, o client.BucketOptions) error {
	if b.admin {
		return b.native.Create(ctx, name, o)
	}
	if !reflect.DeepEqual(o, client.BucketOptions{Why: o.Why}) {
		return foci.Errorf(foci.Denied, "choosing the placement or the settings of a new bucket needs the admin right")
	}
	if err := b.Authorize(ctx, "CreateBucket", name); err != nil {
		return err
	}
	_, err := b.native.Session.MakeBucket(ctx, name, client.BucketSpec{Why: o.Why})
	b.visit.catalog.ForgetBucket(name)
	if errors.Is(err, client.ErrBucketExists) {
		return foci.Errorf(foci.PreconditionFailed, "bucket %s already exists; choose another name", name)
	}
	return err
}

// Remove implements [console.Buckets].
func (b *personBuckets) Remove(ctx context.Context, name string, o client.BucketOptions) error {
	if err := b.Authorize(ctx, "DeleteBucket", name); err != nil {
		return err
	}
	checked, err := b.visit.catalog.CheckRemoval(ctx, b.visit.editor(ctx, name), name)
	if err != nil {
		return bucketadmin.Translate(name, err)
	}
	defer b.visit.catalog.ForgetBucket(name)
	err = b.with(checked).Remove(ctx, name, client.BucketOptions{DryRun: o.DryRun, Why: o.Why})
	if !b.admin && foci.KindOf(err) == foci.Invalid && !errors.Is(err, foci.ErrFileSystem) {
		// The client's error names some of the bucket's keys, which the person may not be allowed to list.
		return foci.Errorf(foci.Invalid, "bucket %s is not empty; delete its objects and their versions first", name)
	}
	return err
}

// with returns b.native with the options of a change that the catalog has checked.
func (b *personBuckets) with(checked peer.Options) console.NativeBuckets {
	return console.NativeBuckets{Session: peer.With(b.native.Session, checked)}
}

// Check implements [console.Buckets].
func (b *personBuckets) Check(ctx context.Context, name string, s client.BucketSettings) error {
	_, err := b.check(ctx, name, s)
	return err
}

// check is like [personBuckets.Check], and also returns the options with which to make the change.
func (b *personBuckets) check(ctx context.Context, name string, s client.BucketSettings) (checked peer.Options, err error) {
	if !b.admin && s != (client.BucketSettings{Versioning: s.Versioning, ObjectLock: s.ObjectLock, Encryption: s.Encryption, Why: s.Why}) {
		return checked, foci.Errorf(foci.Denied, "changing a quota or the compression needs the admin right")
	}
	var operations []string
	if s.Versioning != client.VersioningOff {
		operations = append(operations, "PutBucketVersioning")
	}
	if s.ObjectLock != nil {
		operations = append(operations, "PutObjectLockConfiguration")
	}
	if s.Encryption != nil && s.Encryption.IsZero() {
		operations = append(operations, "DeleteBucketEncryption")
	} else if s.Encryption != nil {
		operations = append(operations, "PutBucketEncryption")
	}
	if err := b.authorizeAll(ctx, name, operations...); err != nil {
		return checked, err
	}
	if checked, err = b.visit.catalog.CheckSettings(ctx, b.visit.editor(ctx, name), name, s); err != nil {
		return checked, bucketadmin.Translate(name, err)
	}
	return checked, b.native.Check(ctx, name, s)
}

// Set implements [console.Buckets].
func (b *personBuckets) Set(ctx context.Context, name string, s client.BucketSettings) error {
	checked, err := b.check(ctx, name, s)
	if err != nil {
		return err
	}
	return b.with(checked).Set(ctx, name, s)
}

// Lifecycle implements [console.Buckets].
func (b *personBuckets) Lifecycle(ctx context.Context, name string) (*bucketadmin.Lifecycle, error) {
	if err := b.Authorize(ctx, "GetBucketLifecycleConfiguration", name); err != nil {
		return nil, err
	}
	return b.native.Lifecycle(ctx, name)
}

// SaveLifecycle implements [console.Buckets].
func (b *personBuckets) SaveLifecycle(ctx context.Context, name string, l *bucketadmin.Lifecycle) error {
	operation := "PutBucketLifecycleConfiguration"
	if len(l.Rules) == 0 {
		operation = "DeleteBucketLifecycle"
	}
	if err := b.Authorize(ctx, operation, name); err != nil {
		return err
	}
	return b.native.SaveLifecycle(ctx, name, l)
}

// Preview implements [console.Buckets]. A preview names the versions and uploads of the whole bucket.
func (b *personBuckets) Preview(ctx context.Context, name string, rules []s3xml.LifecycleRule, at time.Time, report func(lifecycle.Deletion) error) error {
	if err := b.authorizeAll(ctx, name, "ListObjectVersions", "ListMultipartUploads"); err != nil {
		return err
	}
	return b.native.Preview(ctx, name, rules, at, report)
}

// Website implements [console.Buckets].
func (b *personBuckets) Website(ctx context.Context, name string) (*s3xml.Website, error) {
	if err := b.Authorize(ctx, "GetBucketWebsite", name); err != nil {
		return nil, err
	}
	return b.native.Website(ctx, name)
}

// Logging implements [console.Buckets].
func (b *personBuckets) Logging(ctx context.Context, name string) (*accesslog.Setting, error) {
	if err := b.Authorize(ctx, "GetBucketLogging", name); err != nil {
		return nil, err
	}
	return b.native.Logging(ctx, name)
}

// CORS implements [console.Buckets].
func (b *personBuckets) CORS(ctx context.Context, name string) ([]s3xml.CORSRule, error) {
	if err := b.Authorize(ctx, "GetBucketCors", name); err != nil {
		return nil, err
	}
	return b.native.CORS(ctx, name)
}
