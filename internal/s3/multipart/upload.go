// Package multipart handles the S3 operations on multipart uploads. Package upload stores their records.
package multipart

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/catalog"
	"github.com/foci-store/foci/internal/buckets/lifecycle"
	"github.com/foci-store/foci/internal/buckets/objmeta"
	"github.com/foci-store/foci/internal/buckets/upload"
	"github.com/foci-store/foci/internal/s3/access"
	"github.com/foci-store/foci/internal/s3/limit"
	"github.com/foci-store/foci/internal/s3/objwrite"
	"github.com/foci-store/foci/internal/s3/request"
	"github.com/foci-store/foci/internal/s3/sse"
	"github.com/foci-store/foci/internal/s3proto/checksum"
	"github.com/foci-store/foci/internal/s3proto/s3err"
	"github.com/foci-store/foci/internal/s3proto/s3xml"
)

// Handlers serves one authorized request.
type Handlers struct {
	Req     *request.Request
	Session *client.Session
	Catalog *catalog.Catalog
	Budget  *limit.Budget
	Uploads upload.Store
	Cleaner *upload.Cleaner
	Access  *access.Checker
	SSE     *sse.State
	Writer  *objwrite.Writer
	Sources *objwrite.Sources
}

// Create handles CreateMultipartUpload.
func (h Handlers) Create() error {
	a, err := h.Writer.NewObject()
	if err != nil {
		return err
	}
	u := &upload.Upload{Name: h.Req.Name(), ACL: h.Req.HTTP.Header.Get(request.ACLHeader), Headers: access.UploadHeaders(h.Req.HTTP.Header)}
	if u.Object, err = a.Encode(); err != nil {
		return err
	}
	if err := readAlgorithm(h.Req.HTTP.Header, u); err != nil {
		return err
	}
	h.SSE.BeginUpload(u)
	if err := h.Uploads.Begin(h.Req.Context(), u); err != nil {
		return err
	}
	if header := h.Req.W.Header(); u.Algorithm != "" {
		header.Set("X-Amz-Checksum-Algorithm", string(u.Algorithm))
		header.Set("X-Amz-Checksum-Type", uploadSumType(u))
	}
	h.SSE.Show(u.Encryption, a.KMS)
	h.showAbortDate(h.Req.Now())
	return h.Req.SendXML(http.StatusOK, &s3xml.UploadInitiated{Bucket: h.Req.Bucket, Key: h.Req.Key, UploadID: u.ID})
}

// readAlgorithm sets the upload's checksum algorithm and type from the headers.
func readAlgorithm(h http.Header, u *upload.Upload) error {
	name, kind := h.Get("X-Amz-Checksum-Algorithm"), strings.ToUpper(h.Get("X-Amz-Checksum-Type"))
	if kind != "" && kind != objmeta.Composite && kind != objmeta.FullObject {
		return s3err.InvalidRequest.With("Value for x-amz-checksum-type header is invalid.")
	}
	if name == "" {
		if kind != "" {
			return s3err.InvalidRequest.With("The x-amz-checksum-type header can only be used with the x-amz-checksum-algorithm header.")
		}
		return nil
	}
	a, ok := checksum.Parse(name)
	if !ok {
		return s3err.UnknownChecksum
	}
	u.Algorithm, u.Whole = a, kind == objmeta.FullObject || kind == "" && a == checksum.CRC64NVME
	if u.Whole && !a.Linear() || kind == objmeta.Composite && a == checksum.CRC64NVME {
		return s3err.InvalidRequest.With("The %s checksum type cannot be used with the %s checksum algorithm.", kind, strings.ToLower(string(a)))
	}
	return nil
}

func uploadSumType(u *upload.Upload) string {
	if u.Whole {
		return objmeta.FullObject
	}
	return objmeta.Composite
}

// upload looks up the multipart upload that the request refers to.
func (h Handlers) upload() (*upload.Upload, error) {
	u, err := h.Uploads.Find(h.Req.Context(), h.Req.Name(), h.Req.Query.Get("uploadId"))
	if err == nil && h.Access.UploadEnded() { // The policy has not been checked against this upload.
		return nil, s3err.NoSuchUpload
	}
	if errors.Is(err, s3err.NoSuchUpload) {
		if err := h.Catalog.RequireBucket(h.Req.Context(), h.Req.Bucket); err != nil {
			return nil, err
		}
	}
	return u, err
}

// resumeUpload is like [Handlers.upload], but also calls [sse.State.ResumeUpload].
func (h Handlers) resumeUpload() (*upload.Upload, error) {
	u, err := h.upload()
	if err != nil {
		return nil, err
	}
	return u, h.SSE.ResumeUpload(u)
}

// Abort handles AbortMultipartUpload. The parts are freed in the background.
func (h Handlers) Abort() error {
	u, err := h.upload()
	if err != nil {
		return err
	}
	if at, ok := objmeta.TimeIn(h.Req.HTTP.Header, "X-Amz-If-Match-Initiated-Time"); ok && !at.Equal(u.Began.Truncate(time.Second)) {
		return s3err.PreconditionFailed
	}
	if err := h.Uploads.Cancel(h.Req.Context(), u); err != nil {
		return err
	}
	h.discardParts(u, nil)
	h.Req.W.WriteHeader(http.StatusNoContent)
	return nil
}

// discardParts removes the part records of an ended upload in the background, and frees the parts whose record keys are
// not in the keep argument.
func (h Handlers) discardParts(u *upload.Upload, keep map[string]bool) {
	store, n, id := h.Uploads, u.Name, u.ID
	h.Cleaner.Go(id, func(ctx context.Context) error { return store.Discard(ctx, n, id, keep) })
}

// showAbortDate sets x-amz-abort-date if a lifecycle rule aborts the request's multipart upload.
func (h Handlers) showAbortDate(began time.Time) {
	rules, _ := h.Catalog.Rules(h.Req.Context(), h.Req.Bucket) // An informational header must not fail the request.
	if f := lifecycle.Abort(rules, h.Req.Key, began); !f.At.IsZero() {
		h.Req.W.Header().Set("X-Amz-Abort-Date", f.At.Format(http.TimeFormat))
		h.Req.W.Header().Set("X-Amz-Abort-Rule-Id", url.PathEscape(f.RuleID))
	}
}
