package s3

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/s3/iam"
	"github.com/foci-store/foci/internal/s3/s3err"
	"github.com/foci-store/foci/internal/s3/s3xml"
)

// bucketPrefix is the key prefix of bucket records, which are empty objects.
const bucketPrefix = reserved.Marker

func bucketRecord(name string) foci.Name { return reserved.Name(bucketPrefix, name) }

// bucketCacheTime is how long a bucket counts as existing after it was seen. During that time a write
// can succeed even if another server has deleted the bucket. Such a write creates the bucket again.
const bucketCacheTime = reserved.CacheTime

const maxBuckets = 10_000

// seenCacheTime is how long a server remembers one key of a bucket, to check cheaply that the bucket has
// objects.
const seenCacheTime = time.Hour

// requireBucket fails with NoSuchBucket unless a bucket exists: it was created by an S3 client
// or by foci bucket create, or it has objects or versions.
func (c *call) requireBucket(name string) error {
	_, err := c.buckets.Find(c.r.Context(), name, c.cfg.Now(), func(ctx context.Context) (none struct{}, err error) {
		found, err := c.hasBucket(ctx, name)
		if err == nil && !found {
			err = s3err.NoSuchBucket
		}
		return none, err
	})
	return err
}

// hasBucket reports whether a bucket exists. It first tries a key that this server has recently
// written, which saves the listing of an implicitly created bucket.
func (c *call) hasBucket(ctx context.Context, name string) (bool, error) {
	if key, known := c.seen.Get(name, c.cfg.Now()); known && !c.s.Client().HasBucket(name) {
		if _, err := c.s.Stat(ctx, foci.Name{Bucket: name, Key: key}); err == nil {
			return true, nil
		}
	}
	return c.s.BucketExists(ctx, name)
}

// pinBucket writes the bucket's record if it has none. Without the record, a bucket that was created
// implicitly by its first object would vanish with its last object and leave its settings to the next
// bucket of that name. pinBucket bypasses the cache, which may still list a removed bucket.
func (c *call) pinBucket(ctx context.Context) error {
	if _, err := c.s.Stat(ctx, bucketRecord(c.bucket)); foci.KindOf(err) != foci.NotFound {
		return err
	}
	c.buckets.Forget(c.bucket)
	if err := c.requireBucket(c.bucket); err != nil {
		return err
	}
	_, err := c.s.Put(ctx, bucketRecord(c.bucket), strings.NewReader(""), 0, client.PutOptions{IfAbsent: true})
	if foci.KindOf(err) == foci.PreconditionFailed {
		return nil
	}
	return err
}

// createBucket handles CreateBucket.
func (c *call) createBucket() error {
	if err := refuse(c.r.Header); err != nil {
		return err
	}
	acl, owns, err := bucketAccess(c.r.Header)
	if err != nil {
		return err
	}
	list, err := c.readCreateBucket()
	if err != nil {
		return err
	}
	tags := url.Values{}
	for _, t := range list {
		tags.Add(t.Key, t.Value)
	}
	if err := checkBucketTags(tags); err != nil {
		return err
	}
	// If several clients create the bucket concurrently, only the winner stores its settings.
	marker, err := c.s.RegisterBucket(c.r.Context(), c.bucket)
	if foci.KindOf(err) == foci.PreconditionFailed {
		return c.createAgain(tags, acl)
	}
	if err != nil {
		return err
	}
	c.forgetBucket()
	if err = c.storeSettings(tags, owns, acl); err == nil {
		err = c.lockNewBucket()
	}
	if err != nil {
		_ = c.removeRecord(context.WithoutCancel(c.r.Context()), marker) // undo the creation, so that the client can retry
		return err
	}
	return c.answerCreated()
}

// createAgain responds to CreateBucket for an existing bucket, and changes nothing. It succeeds, as in
// AWS's us-east-1, unless the request asks for a setting that the bucket lacks.
func (c *call) createAgain(tags url.Values, acl iam.ACL) error {
	c.forgetBucket() // Another gateway may just have changed a setting.
	lacks := func(setting string) *s3err.Fault {
		return s3err.BucketOwned.With("You already own this bucket, but it lacks the requested %s. Nothing was changed. Configure the bucket, or choose another name.", setting)
	}
	h := c.r.Header
	if strings.EqualFold(h.Get(bucketLockHeader), "true") {
		if b, err := c.statBucket(); err != nil || b.ObjectLock == nil {
			return cmp.Or[error](err, lacks("object lock"))
		}
	}
	if want := h.Get("X-Amz-Object-Ownership"); want != "" {
		if owns, err := c.ownership(c.bucket); err != nil || owns != want {
			return cmp.Or[error](err, lacks("object ownership"))
		}
	}
	if h.Get(aclHeader) != "" || hasGrants(h) {
		if has, err := c.bucketACL(c.bucket); err != nil || !includesGrants(has, acl) || !includesGrants(acl, has) {
			return cmp.Or[error](err, lacks("ACL"))
		}
	}
	for name := range tags {
		v, err := c.setting(c.r.Context(), tagsDocument, c.bucket)
		if has, _ := v.(url.Values); err != nil || !slices.Equal(has[name], tags[name]) {
			return cmp.Or[error](err, lacks("tags"))
		}
	}
	return c.answerCreated()
}

// includesGrants reports whether acl has all the wanted grants. The owner needs no grant.
func includesGrants(acl, wanted iam.ACL) bool {
	return !slices.ContainsFunc(withoutOwner(wanted), func(g iam.Grant) bool { return !slices.Contains(acl, g) })
}

func (c *call) answerCreated() error {
	c.w.Header().Set("Location", "/"+c.bucket)
	c.w.Header().Set("X-Amz-Bucket-Arn", "arn:aws:s3:::"+c.bucket)
	c.w.WriteHeader(http.StatusOK)
	return nil
}

// readCreateBucket reads and verifies the body of CreateBucket, and returns the bucket's tags.
func (c *call) readCreateBucket() ([]s3xml.Tag, error) {
	if c.r.ContentLength <= 0 { // This call does not require a Content-Length.
		return s3xml.ReadCreateBucket(c.claim.Body(c.r.Body))
	}
	in, err := c.content("")
	if err != nil {
		return nil, err
	}
	tags, err := s3xml.ReadCreateBucket(in)
	if err != nil {
		return nil, err
	}
	return tags, in.rest()
}

// forgetBucket drops the cached state of the request's bucket.
func (c *call) forgetBucket() {
	c.buckets.Forget(c.bucket)
	for _, prefix := range reserved.Settings {
		c.settings.Forget(prefix + c.bucket)
	}
}

// storeSettings stores the settings of a new bucket.
func (c *call) storeSettings(tags url.Values, owns string, acl iam.ACL) (err error) {
	if len(tags) > 0 {
		err = c.keepXML(tagsDocument, s3xml.NewTagging(tags))
	}
	if err == nil && owns != "" {
		out := new(s3xml.Ownership)
		out.Rule.ObjectOwnership = owns
		err = c.keepXML(ownershipDocument, out)
	}
	if err == nil && acl != nil {
		err = c.keepACL(acl)
	}
	return err
}

// removeRecord removes the bucket's record if it still has version v. Another version means that a
// different client has removed the bucket and may have recreated it.
func (c *call) removeRecord(ctx context.Context, v foci.Version) error {
	_, err := c.s.RemoveIf(ctx, bucketRecord(c.bucket), client.Condition{IfVersion: v})
	if foci.KindOf(err) == foci.PreconditionFailed {
		return s3err.NoSuchBucket
	}
	return err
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

// headBucket handles HeadBucket.
func (c *call) headBucket() error {
	if err := c.requireBucket(c.bucket); err != nil {
		return err
	}
	c.w.Header().Set("X-Amz-Bucket-Region", region)
	c.w.Header().Set("X-Amz-Bucket-Arn", "arn:aws:s3:::"+c.bucket)
	c.w.Header().Set("X-Amz-Access-Point-Alias", "false")
	c.w.WriteHeader(http.StatusOK)
	return nil
}

// region is the region of all buckets. Clients may sign their requests for any region.
const region = "us-east-1"

// getBucketLocation handles GetBucketLocation. An empty location means us-east-1.
func (c *call) getBucketLocation() error {
	if err := c.requireBucket(c.bucket); err != nil {
		return err
	}
	return c.answer(http.StatusOK, &s3xml.Location{})
}

// deleteBucket handles DeleteBucket.
func (c *call) deleteBucket() error {
	ctx := c.r.Context()
	found, err := c.hasBucket(ctx, c.bucket)
	if err != nil {
		return err
	}
	if !found {
		return s3err.NoSuchBucket
	}
	uploads := c.uploads()
	aborted, err := uploads.RemoveBucket(ctx, c.bucket, client.BucketOptions{Why: "S3 DeleteBucket"})
	c.forgetBucket()
	if len(aborted) > 0 {
		c.cleanUp(aborted[0].ID, func(ctx context.Context) error { return uploads.DiscardAll(ctx, aborted) })
	}
	switch {
	case foci.KindOf(err) == foci.NotFound:
		return s3err.NoSuchBucket.Because(err)
	case foci.KindOf(err) == foci.Invalid && !errors.Is(err, foci.ErrFileSystem):
		if b, err := c.s.StatBucket(ctx, c.bucket); err == nil && b.Versioning != client.VersioningOff {
			return s3err.BucketNotEmpty.With("The bucket you tried to delete is not empty. You must delete all versions in the bucket.")
		}
		return s3err.BucketNotEmpty.Because(err)
	case err != nil:
		return err
	}
	c.w.WriteHeader(http.StatusNoContent)
	return nil
}

// listBuckets handles ListBuckets. It lists the buckets that the client may read or write.
func (c *call) listBuckets() error {
	ctx, prefix := c.r.Context(), c.query.Get("prefix")
	limit, err := c.limit("max-buckets", maxBuckets)
	if text := c.query.Get("max-buckets"); err != nil || text != "" && strconv.Itoa(limit) != text || limit == 0 {
		return s3err.Argument("max-buckets", text, "Argument max-buckets must be an integer between 1 and %d.", maxBuckets)
	}
	after, err := c.token()
	if err != nil {
		return err
	}
	out := &s3xml.Buckets{Owner: owner, Prefix: prefix}
	if only := c.query.Get("bucket-region"); only != "" && only != region {
		return c.answer(http.StatusOK, out)
	}
	for b, err := range c.s.Buckets(ctx) {
		if err != nil {
			return err
		}
		mayUse := c.client.Rights.Allows(rights.Read, b.Name) || c.client.Rights.Allows(rights.Write, b.Name)
		if b.Name <= after || !strings.HasPrefix(b.Name, prefix) || rights.IsReserved(b.Name) || !mayUse {
			continue
		}
		if len(out.Buckets) == limit {
			out.ContinuationToken = newToken(out.Buckets[limit-1].Name)
			break
		}
		if b.Created.IsZero() {
			b.Created = time.Unix(0, 0) // The creation time of an implicitly created bucket is not recorded.
		}
		out.Buckets = append(out.Buckets, s3xml.Bucket{Name: b.Name, CreationDate: s3xml.Time(b.Created), BucketRegion: region})
	}
	return c.answer(http.StatusOK, out)
}
