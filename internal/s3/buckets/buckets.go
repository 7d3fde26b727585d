// Package buckets handles the S3 operations on buckets and their settings, and applies CORS rules. Package catalog
// stores and caches the settings.
package buckets

import (
	"context"
	"errors"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/catalog"
	"github.com/foci-store/foci/internal/buckets/upload"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/s3/access"
	"github.com/foci-store/foci/internal/s3/request"
	"github.com/foci-store/foci/internal/s3proto/s3err"
	"github.com/foci-store/foci/internal/s3proto/s3xml"
)

// Handlers creates, describes, lists or deletes buckets for one authorized request.
type Handlers struct {
	Req     *request.Request
	Session *client.Session
	Catalog *catalog.Catalog
	Cleaner *upload.Cleaner
	Access  *access.Checker
}

// Head handles HeadBucket.
func (h Handlers) Head() error {
	if err := h.Catalog.RequireBucket(h.Req.Context(), h.Req.Bucket); err != nil {
		return err
	}
	h.Req.W.Header().Set("X-Amz-Bucket-Region", region)
	h.Req.W.Header().Set("X-Amz-Bucket-Arn", "arn:aws:s3:::"+h.Req.Bucket)
	h.Req.W.Header().Set("X-Amz-Access-Point-Alias", "false")
	h.Req.W.WriteHeader(http.StatusOK)
	return nil
}

// region is the region of all buckets. Clients may sign their requests for any region.
const region = "us-east-1"

// GetLocation handles GetBucketLocation. An empty location means us-east-1.
func (h Handlers) GetLocation() error {
	if err := h.Catalog.RequireBucket(h.Req.Context(), h.Req.Bucket); err != nil {
		return err
	}
	return h.Req.SendXML(http.StatusOK, &s3xml.Location{})
}

// maxRemovals limits the attempts to remove a bucket whose protective settings are being changed concurrently.
const maxRemovals = 3

// Delete handles DeleteBucket.
func (h Handlers) Delete() (err error) {
	for range maxRemovals {
		if err = h.remove(); !errors.Is(err, peer.ErrChanged) {
			return err
		}
		if err := peer.Of(h.Session.Client()).AwaitNewestLayout(h.Req.Context()); err != nil {
			return err
		}
	}
	return s3err.SlowDown.Because(err)
}

func (h Handlers) remove() error {
	ctx := h.Req.Context()
	found, err := h.Catalog.HasBucket(ctx, h.Req.Bucket)
	if err != nil {
		return err
	}
	if !found {
		return s3err.NoSuchBucket
	}
	checked, err := h.Catalog.CheckRemoval(ctx, h.Access, h.Req.Bucket)
	if err != nil {
		return err
	}
	uploads := upload.Store{Session: peer.With(h.Session, checked)}
	aborted, err := uploads.RemoveBucket(ctx, h.Req.Bucket, client.BucketOptions{Why: "S3 DeleteBucket"})
	h.Catalog.ForgetBucket(h.Req.Bucket)
	if len(aborted) > 0 {
		h.Cleaner.Go(aborted[0].ID, func(ctx context.Context) error { return uploads.DiscardAll(ctx, aborted) })
	}
	switch {
	case foci.KindOf(err) == foci.NotFound:
		return s3err.NoSuchBucket.Because(err)
	case foci.KindOf(err) == foci.Invalid && !errors.Is(err, foci.ErrFileSystem):
		if b, err := h.Session.StatBucket(ctx, h.Req.Bucket); err == nil && b.Versioning != client.VersioningOff {
			return s3err.BucketNotEmpty.With("The bucket you tried to delete is not empty. You must delete all versions in the bucket.")
		}
		return s3err.BucketNotEmpty.Because(err)
	case err != nil:
		return err
	}
	h.Req.W.WriteHeader(http.StatusNoContent)
	return nil
}

// maxListed is the largest number of buckets in one response.
const maxListed = 10_000

// List handles ListBuckets. It lists the buckets that the client may use; see [access.Visible].
func (h Handlers) List() error {
	ctx, prefix := h.Req.Context(), h.Req.Query.Get("prefix")
	limit, err := h.Req.Limit("max-buckets", maxListed)
	if text := h.Req.Query.Get("max-buckets"); err != nil || text != "" && strconv.Itoa(limit) != text || limit == 0 {
		return s3err.Argument("max-buckets", text, "Argument max-buckets must be an integer between 1 and %d.", maxListed)
	}
	after, err := h.Req.Token()
	if err != nil {
		return err
	}
	out := &s3xml.Buckets{Owner: s3xml.ClusterOwner, Prefix: prefix}
	if only := h.Req.Query.Get("bucket-region"); only != "" && only != region {
		return h.Req.SendXML(http.StatusOK, out)
	}
	for b, err := range h.Catalog.Buckets(ctx, access.VisiblePatterns(h.Req.Client, prefix), after) {
		if err != nil {
			return err
		}
		if !strings.HasPrefix(b.Name, prefix) || !access.Visible(h.Req.Client, b.Name) {
			continue
		}
		if len(out.Buckets) == limit {
			out.ContinuationToken = request.NewToken(out.Buckets[limit-1].Name)
			break
		}
		created := b.Created
		if created.IsZero() {
			created = time.Unix(0, 0) // The creation time of an implicitly created bucket is not recorded.
		}
		out.Buckets = append(out.Buckets, s3xml.Bucket{Name: b.Name, CreationDate: s3xml.Time(created), BucketRegion: region})
	}
	return h.Req.SendXML(http.StatusOK, out)
}
