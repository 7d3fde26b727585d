package console

import (
	"context"
	"time"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/bucketadmin"
	"github.com/foci-store/foci/internal/buckets/catalog"
	"github.com/foci-store/foci/internal/buckets/lifecycle"
	"github.com/foci-store/foci/internal/operate/declare"
	"github.com/foci-store/foci/internal/s3/accesslog"
	"github.com/foci-store/foci/internal/s3proto/s3xml"
)

// Buckets manages buckets and their settings. The nodes require the admin right for this work, whereas S3 lets users
// without that right do some of the work. Each method fails with Denied unless the viewer may do what the arguments ask
// for.
type Buckets interface {
	// Authorize fails with Denied if the viewer may not call an S3 operation on a bucket. It lets a page refuse early.
	Authorize(ctx context.Context, operation, name string) error
	// Stat describes a bucket, even if its creation has not finished. It fails with NotFound if the bucket does not
	// exist.
	Stat(ctx context.Context, name string) (client.Bucket, error)
	// Create creates a bucket. Only an administrator may choose more than the name.
	Create(ctx context.Context, name string, o client.BucketOptions) error
	// Remove removes an empty bucket.
	Remove(ctx context.Context, name string, o client.BucketOptions) error
	// Check fails if Set would be denied or refused. It changes nothing.
	Check(ctx context.Context, name string, s client.BucketSettings) error
	// Set changes the settings of a bucket.
	Set(ctx context.Context, name string, s client.BucketSettings) error

	// Lifecycle reads the lifecycle rules of a bucket.
	Lifecycle(ctx context.Context, name string) (*bucketadmin.Lifecycle, error)
	// SaveLifecycle stores the rules that Lifecycle has returned for the same bucket; see [bucketadmin.Lifecycle.Save].
	SaveLifecycle(ctx context.Context, name string, l *bucketadmin.Lifecycle) error
	// Preview reports what the rules would delete at the given time.
	Preview(ctx context.Context, name string, rules []s3xml.LifecycleRule, at time.Time, report func(lifecycle.Deletion) error) error

	// Website returns the website configuration of a bucket, or nil if the bucket has none.
	Website(ctx context.Context, name string) (*s3xml.Website, error)
	// Logging returns the target of a bucket's access log, or nil if logging is off.
	Logging(ctx context.Context, name string) (*accesslog.Setting, error)
	// CORS returns the CORS rules of a bucket.
	CORS(ctx context.Context, name string) ([]s3xml.CORSRule, error)
}

// NativeBuckets implements [Buckets] with the rights of a session.
type NativeBuckets struct{ Session *client.Session }

// Authorize implements [Buckets]. It leaves the decision to the nodes.
func (NativeBuckets) Authorize(context.Context, string, string) error { return nil }

// Stat implements [Buckets].
func (n NativeBuckets) Stat(ctx context.Context, name string) (client.Bucket, error) {
	if b := n.Session.Client().Bucket(name); b.Creating {
		return b, nil
	}
	return n.Session.StatBucket(ctx, name)
}

// Create implements [Buckets].
func (n NativeBuckets) Create(ctx context.Context, name string, o client.BucketOptions) error {
	return bucketadmin.Create(ctx, n.Session.Client(), name, o)
}

// Remove implements [Buckets].
func (n NativeBuckets) Remove(ctx context.Context, name string, o client.BucketOptions) error {
	return bucketadmin.Remove(ctx, n.Session.Client(), name, o)
}

// Check implements [Buckets].
func (n NativeBuckets) Check(ctx context.Context, name string, s client.BucketSettings) error {
	return n.change(ctx, name, s, true)
}

// Set implements [Buckets].
func (n NativeBuckets) Set(ctx context.Context, name string, s client.BucketSettings) error {
	return n.change(ctx, name, s, false)
}

func (n NativeBuckets) change(ctx context.Context, name string, s client.BucketSettings, dryRun bool) error {
	call := declare.Call{Why: s.Why, DryRun: dryRun, AcceptRisks: true, Direct: true} // The page has confirmed the consequences.
	_, err := declare.Buckets.Perform(ctx, n.Session.Client(), declare.Change, name, declare.SettingsOf(s), call)
	return err
}

// Lifecycle implements [Buckets].
func (n NativeBuckets) Lifecycle(ctx context.Context, name string) (*bucketadmin.Lifecycle, error) {
	return bucketadmin.ReadLifecycle(ctx, n.Session, name)
}

// SaveLifecycle implements [Buckets].
func (n NativeBuckets) SaveLifecycle(ctx context.Context, _ string, l *bucketadmin.Lifecycle) error {
	return l.Save(ctx, n.Session)
}

// Preview implements [Buckets].
func (n NativeBuckets) Preview(ctx context.Context, name string, rules []s3xml.LifecycleRule, at time.Time, report func(lifecycle.Deletion) error) error {
	if err := bucketadmin.RequireMigrated(ctx, n.Session, name); err != nil {
		return err
	}
	run := lifecycle.Bucket{Name: name, Session: n.Session, Now: at}
	return run.Preview(ctx, rules, report)
}

// Website implements [Buckets].
func (n NativeBuckets) Website(ctx context.Context, name string) (*s3xml.Website, error) {
	return catalog.New(n.Session, time.Now).Website(ctx, name)
}

// Logging implements [Buckets]. Like GetBucketLogging, it omits the user whose rights the log uses.
func (n NativeBuckets) Logging(ctx context.Context, name string) (*accesslog.Setting, error) {
	status, err := accesslog.Get(ctx, n.Session, name)
	if status == nil {
		return nil, err
	}
	return &status.Setting, nil
}

// CORS implements [Buckets].
func (n NativeBuckets) CORS(ctx context.Context, name string) ([]s3xml.CORSRule, error) {
	setting, err := catalog.New(n.Session, time.Now).Setting(ctx, name, catalog.CORS)
	rules, _ := setting.([]s3xml.CORSRule)
	return rules, err
}
