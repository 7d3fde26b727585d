package portal

import (
	"context"
	"errors"
	"maps"
	"net/http"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/catalog"
	"github.com/foci-store/foci/internal/buckets/objmeta"
	"github.com/foci-store/foci/internal/console"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/s3/access"
	"github.com/foci-store/foci/internal/s3/request"
	"github.com/foci-store/foci/internal/s3proto/iam"
	"github.com/foci-store/foci/internal/s3proto/s3err"
)

func (s *Server) authorizer() access.Authorizer {
	return access.Authorizer{Catalog: s.catalog, Now: time.Now}
}

// decide fails with Denied unless S3 would allow the person to make the request.
func (v *visit) decide(ctx context.Context, q access.Query) error {
	return v.authorizer().Authorize(ctx, v.Client(), v.fromBrowser(q))
}

// editor returns the person as the editor of a bucket's settings.
func (v *visit) editor(ctx context.Context, bucket string) catalog.Editor {
	return v.authorizer().Editor(ctx, v.Client(), v.fromBrowser(access.Query{Bucket: bucket}))
}

// fromBrowser adds the browser's address and scheme to a request. It adds none of the headers that an S3 client could
// send to satisfy a policy's conditions.
func (v *visit) fromBrowser(q access.Query) access.Query {
	header := http.Header{}
	maps.Copy(header, q.Header)
	for _, name := range []string{"User-Agent", "Referer"} {
		if value := v.r.Header.Get(name); value != "" {
			header.Set(name, value)
		}
	}
	q.Header, q.Origin, q.TLS = header, v.from.Origin, v.from.HTTP.TLS
	return q
}

// Authorize implements [console.Visit]. No other function hands out the view's data session.
func (v *visit) Authorize(ctx context.Context, q access.Query) (*client.Session, error) {
	if err := v.nameVersion(ctx, &q); err != nil {
		return nil, err
	}
	if err := v.decide(ctx, q); err != nil {
		return nil, err
	}
	if q.Key != "" && access.RightFor(q.Operation) == rights.Write {
		if err := v.prepareWrite(ctx, &q); err != nil {
			return nil, err
		}
	}
	return v.view.data, nil
}

// nameVersion gives a query the version ID that S3 uses. The console's links name a null version by its exact ID, and
// such a link must not bypass a condition on s3:VersionId or on the version's tags.
func (v *visit) nameVersion(ctx context.Context, q *access.Query) error {
	if q.Version == "" || q.Object != nil {
		return nil
	}
	found, err := v.view.data.StatVersion(ctx, foci.Name{Bucket: q.Bucket, Key: q.Key}, client.VersionID(q.Version))
	switch {
	case err == nil:
		q.Version, q.Object = string(found.ID), objmeta.Decode(found.Meta)
	case foci.KindOf(err) != foci.NotFound:
		return err
	}
	return nil
}

// prepareWrite does what the gateway does before it changes an object. An upload creates a missing bucket, so such an upload
// also needs the permission for CreateBucket.
func (v *visit) prepareWrite(ctx context.Context, q *access.Query) error {
	if q.Operation == "PutObject" {
		err := v.catalog.RequireBucket(ctx, q.Bucket)
		if errors.Is(err, s3err.NoSuchBucket) {
			err = v.decide(ctx, access.Query{Operation: "CreateBucket", Bucket: q.Bucket})
		}
		if err != nil {
			return err
		}
	}
	return v.catalog.RequireBucketMigrated(ctx, q.Bucket)
}

// Exports implements [console.Visit].
func (v *visit) Exports() console.Exports { return v.catalog }

// Meter implements [console.Visit].
func (v *visit) Meter() *console.Meter { return v.meter }

// Connection implements [console.Visit].
func (v *visit) Connection() request.Request { return v.from }

// Hints implements [console.Visit].
func (v *visit) Hints(ctx context.Context, bucket string) (iam.Hints, error) {
	return v.authorizer().Hints(ctx, v.Client(), bucket)
}

// LiftHold implements [console.Visit]. The nodes require the admin right, so LiftHold uses the node's session.
func (v *visit) LiftHold(ctx context.Context, q access.Query, id client.VersionID) error {
	q.Operation, q.Header, q.Weakens = "PutObjectLegalHold", http.Header{}, access.LiftsHold
	objmeta.ShowHold(q.Header, client.ObjectLock{HoldReleased: true})
	if err := v.decide(ctx, q); err != nil {
		return err
	}
	n := foci.Name{Bucket: q.Bucket, Key: q.Key}
	err := v.users.Session.SetLegalHold(ctx, n, id, false)
	if err == nil || foci.KindOf(err) == foci.OutcomeUnknown {
		v.cfg.Audit.Change(v.result("console.change", n, "Lifted the legal hold of version "+string(id)+"."), err)
	}
	return err
}
