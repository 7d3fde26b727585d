package buckets

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/catalog"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/s3/objlock"
	"github.com/foci-store/foci/internal/s3/request"
	"github.com/foci-store/foci/internal/s3proto/iam"
	"github.com/foci-store/foci/internal/s3proto/s3err"
	"github.com/foci-store/foci/internal/s3proto/s3op"
	"github.com/foci-store/foci/internal/s3proto/s3xml"
)

// Create handles CreateBucket.
func (h Handlers) Create() error {
	if err := request.RefuseUnsupported(h.Req.HTTP.Header); err != nil {
		return err
	}
	acl, owns, err := bucketAccess(h.Req.HTTP.Header)
	if err != nil {
		return err
	}
	body, err := h.readCreateBucket()
	if errors.Is(err, s3err.MalformedXML) {
		fault := s3err.Of(err)
		return s3op.OtherCall(fault, "The path selects CreateBucket, but the body does not fit: "+strings.TrimSuffix(fault.Msg, ".")+".")
	}
	if err != nil {
		return err
	}
	if err := h.Access.AuthorizeLocation(body.Region); err != nil {
		return err
	}
	tags := url.Values{}
	for _, t := range body.Tags {
		tags.Add(t.Key, t.Value)
	}
	if err := catalog.CheckBucketTags(tags); err != nil {
		return err
	}
	if err := h.authorizeSettings(tags, acl); err != nil {
		return err
	}
	spec := client.BucketSpec{Why: "S3 CreateBucket " + h.Req.Bucket, AdminsPublish: h.Access.IsAdmin()}
	if spec.Records, err = catalog.NewRecords(tags, owns, acl); err != nil {
		return err
	}
	session := h.Session
	if strings.EqualFold(h.Req.HTTP.Header.Get(objlock.BucketHeader), "true") {
		spec.ObjectLock = &client.BucketLock{}
		settings := client.BucketSettings{Versioning: client.VersioningEnabled, ObjectLock: spec.ObjectLock}
		o, err := h.Catalog.CheckNewSettings(h.Req.Context(), h.Access, h.Req.Bucket, settings)
		if err != nil {
			return err
		}
		session = peer.With(session, o)
	}
	ctx, cancel := context.WithTimeout(h.Req.Context(), creationTimeout)
	defer cancel()
	_, err = session.MakeBucket(ctx, h.Req.Bucket, spec)
	h.Catalog.ForgetBucket(h.Req.Bucket) // Another gateway may also just have changed a setting.
	switch kind := foci.KindOf(err); {
	case err == nil:
		return h.answerCreated()
	case errors.Is(err, client.ErrBucketExists):
		return h.createAgain(tags, acl)
	case errors.Is(err, foci.ErrQuotaExceeded):
		return s3err.TooManyBuckets.OverQuota(err)
	case s3err.IsFull(err):
		return err
	case kind == foci.TooLarge: // The layout is full, so a retry cannot help.
		return s3err.TooManyBuckets.With("%s", err.Error())
	case kind == foci.Unreachable, kind == foci.OutcomeUnknown, ctx.Err() != nil:
		return s3err.ServiceUnavailable.With("%s", err.Error())
	}
	return err
}

// creationTimeout limits how long a new bucket waits for the layout.
const creationTimeout = 30 * time.Second

// authorizeSettings fails if the request gives the new bucket a setting that the client would not be allowed to set in
// a separate call.
func (h Handlers) authorizeSettings(tags url.Values, acl iam.ACL) error {
	header := h.Req.HTTP.Header
	owns, locked := header.Get("X-Amz-Object-Ownership"), strings.EqualFold(header.Get(objlock.BucketHeader), "true")
	for _, setting := range [...]struct {
		call      string
		requested bool
	}{
		{"PutBucketAcl", len(iam.WithoutOwner(acl)) > 0},
		{"PutBucketOwnershipControls", owns != "" && owns != s3xml.Enforced},
		{"PutBucketTagging", len(tags) > 0},
		{"PutObjectLockConfiguration", locked},
		{"PutBucketVersioning", locked},
	} {
		if !setting.requested {
			continue
		}
		if err := h.Access.RequireInScope(setting.call); err != nil {
			return err
		}
	}
	return nil
}

// createAgain responds to CreateBucket for an existing bucket, and changes nothing. It succeeds, as in
// AWS's us-east-1, unless the request asks for a setting that the bucket lacks.
func (h Handlers) createAgain(tags url.Values, acl iam.ACL) error {
	lacks := func(setting string) *s3err.Fault {
		return s3err.BucketOwned.With("You already own this bucket, but it lacks the requested %s. Nothing was changed. Configure the bucket, or choose another name.", setting)
	}
	header := h.Req.HTTP.Header
	if strings.EqualFold(header.Get(objlock.BucketHeader), "true") {
		if b, err := h.Catalog.StatBucket(h.Req.Context(), h.Req.Bucket); err != nil || b.ObjectLock == nil {
			return cmp.Or[error](err, lacks("object lock"))
		}
	}
	if want := header.Get("X-Amz-Object-Ownership"); want != "" {
		if owns, err := h.Catalog.Ownership(h.Req.Context(), h.Req.Bucket); err != nil || owns != want {
			return cmp.Or[error](err, lacks("object ownership"))
		}
	}
	if header.Get(request.ACLHeader) != "" || request.HasGrants(header) {
		if has, err := h.Catalog.BucketACL(h.Req.Context(), h.Req.Bucket); err != nil || !includesGrants(has, acl) || !includesGrants(acl, has) {
			return cmp.Or[error](err, lacks("ACL"))
		}
	}
	for name := range tags {
		v, err := h.Catalog.Setting(h.Req.Context(), h.Req.Bucket, catalog.Tags)
		if has, _ := v.(url.Values); err != nil || !slices.Equal(has[name], tags[name]) {
			return cmp.Or[error](err, lacks("tags"))
		}
	}
	return h.answerCreated()
}

// includesGrants reports whether acl has all the wanted grants. The owner needs no grant.
func includesGrants(acl, wanted iam.ACL) bool {
	return !slices.ContainsFunc(iam.WithoutOwner(wanted), func(g iam.Grant) bool { return !slices.Contains(acl, g) })
}

func (h Handlers) answerCreated() error {
	h.Req.W.Header().Set("Location", "/"+h.Req.Bucket)
	h.Req.W.Header().Set("X-Amz-Bucket-Arn", "arn:aws:s3:::"+h.Req.Bucket)
	h.Req.W.WriteHeader(http.StatusOK)
	return nil
}

// readCreateBucket reads and verifies the body of CreateBucket.
func (h Handlers) readCreateBucket() (s3xml.NewBucket, error) {
	if h.Req.HTTP.ContentLength <= 0 { // This call does not require a Content-Length.
		return s3xml.ReadCreateBucket(h.Req.Claim.Body(h.Req.HTTP.Body))
	}
	in, err := h.Req.Content("")
	if err != nil {
		return s3xml.NewBucket{}, err
	}
	body, err := s3xml.ReadCreateBucket(in)
	if err != nil {
		return body, err
	}
	return body, in.Drain()
}

// bucketAccess reads the ACL and ownership of a new bucket from the headers. If the request has an
// ACL but no ownership, the ownership is BucketOwnerPreferred, which enables ACLs.
func bucketAccess(h http.Header) (acl iam.ACL, owns string, err error) {
	owns = h.Get("X-Amz-Object-Ownership")
	switch owns {
	case "", s3xml.Enforced, s3xml.Preferred, s3xml.Writer:
	default:
		return nil, "", s3err.Argument("x-amz-object-ownership", owns, "Invalid x-amz-object-ownership header: %.50s", owns)
	}
	acl, granted, err := iam.ParseGrantHeaders(h)
	name := h.Get("X-Amz-Acl")
	if err == nil && name != "" {
		acl, err = iam.Canned(name)
	}
	switch {
	case err != nil:
		return nil, "", err
	case granted && name != "":
		return nil, "", s3err.InvalidRequest.With("Specifying both Canned ACLs and Header Grants is not allowed.")
	case owns == s3xml.Enforced && acl != nil:
		return nil, "", s3err.ACLWithOwnership
	case owns == "" && (granted || name != ""):
		owns = s3xml.Preferred
	}
	return acl, owns, nil
}
