package console

import (
	"context"
	"slices"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/s3/access"
	"github.com/foci-store/foci/internal/s3proto/iam"
)

// buckets returns the viewer's access to the settings of buckets.
func (p *policy) buckets(ctx context.Context) Buckets {
	if v := visitOf(ctx); v != nil {
		return v.Buckets()
	}
	return NativeBuckets{p.own}
}

// allowsSetting reports whether a page may show or offer an operation on a bucket's settings.
func (p *policy) allowsSetting(ctx context.Context, operation, bucket string) bool {
	if !p.viewer.personal && access.RightFor(operation) == rights.Write {
		return p.viewer.isAdmin()
	}
	return p.buckets(ctx).Authorize(ctx, operation, bucket) == nil
}

// lists reports whether the list of buckets may name a bucket.
func (p *policy) lists(ctx context.Context, bucket string) bool {
	if !p.viewer.restricted() {
		return true
	}
	v := visitOf(ctx)
	return v != nil && access.Visible(v.Client(), bucket)
}

// grantUsage returns the session that reads a bucket's usage, or nil. The figures describe everybody's objects, so a person
// must be allowed to call each of the given listing operations on the whole bucket.
func (p *policy) grantUsage(ctx context.Context, bucket string, listings ...string) (s *client.Session) {
	if has := p.viewer.rights; !p.viewer.personal && !has.Allows(rights.Read, bucket) && !has.Allows(rights.Write, bucket) {
		return nil
	}
	for _, operation := range listings {
		var err error
		if s, err = p.grant(ctx, onBucket(operation, bucket)); err != nil {
			return nil
		}
	}
	return s
}

// redact clears the settings of a bucket that the viewer may not read.
func (p *policy) redact(ctx context.Context, b *client.Bucket) {
	if b.Versioning != client.VersioningOff && !p.allowsSetting(ctx, "GetBucketVersioning", b.Name) {
		b.Versioning = client.VersioningOff
	}
	if !b.Encryption.IsZero() && !p.allowsSetting(ctx, "GetBucketEncryption", b.Name) {
		b.Encryption = client.Encryption{}
	}
	if b.ObjectLock != nil && !p.allowsSetting(ctx, "GetObjectLockConfiguration", b.Name) {
		b.ObjectLock = nil
	}
}

// mayCreateBuckets reports whether to offer a new bucket. For a person, the decision also depends on the bucket's name.
func (p *policy) mayCreateBuckets(ctx context.Context) bool {
	v := visitOf(ctx)
	if v == nil || p.viewer.isAdmin() {
		return p.viewer.isAdmin()
	}
	c := v.Client()
	writable := func(bucket string) bool { return c.Rights.Allows(rights.Write, bucket) }
	return c.Policies.HasAllow() || slices.ContainsFunc(append(c.Rights.Named(), ""), writable)
}

// hints returns the prefixes and names that the person's policies mention.
func (p *policy) hints(ctx context.Context, bucket string) (iam.Hints, error) {
	if v := visitOf(ctx); v != nil {
		return v.Hints(ctx, bucket)
	}
	return iam.Hints{}, nil
}

// grantInFolder returns a session if an operation is allowed for some object in a folder, and otherwise nil. It tries an
// arbitrary name, and then the given names.
func (p *policy) grantInFolder(ctx context.Context, operation, bucket, prefix string, names []string) *client.Session {
	for _, name := range append([]string{"x"}, names...) {
		if s, err := p.grant(ctx, access.Query{Operation: operation, Bucket: bucket, Key: prefix + name}); err == nil {
			return s
		}
	}
	return nil
}
