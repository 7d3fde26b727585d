package s3

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/s3/checksum"
	"github.com/foci-store/foci/internal/s3/objmeta"
	"github.com/foci-store/foci/internal/s3/s3err"
	"github.com/foci-store/foci/internal/s3/s3xml"
	"github.com/foci-store/foci/internal/s3/upload"
)

func (s *Server) uploads() upload.Store { return upload.Store{Session: s.s} }

// createUpload handles CreateMultipartUpload.
func (c *call) createUpload() error {
	a, err := c.newObject()
	if err != nil {
		return err
	}
	u := &upload.Upload{Name: c.name(), ACL: c.r.Header.Get(aclHeader), Headers: uploadHeaders(c.r.Header)}
	if u.Object, err = a.Encode(); err != nil {
		return err
	}
	if err := readAlgorithm(c.r.Header, u); err != nil {
		return err
	}
	c.beginEncryption(u)
	if err := c.uploads().Begin(c.r.Context(), u); err != nil {
		return err
	}
	if h := c.w.Header(); u.Algorithm != "" {
		h.Set("X-Amz-Checksum-Algorithm", string(u.Algorithm))
		h.Set("X-Amz-Checksum-Type", uploadSumType(u))
	}
	c.showEncryption(u.Encryption, a.KMS)
	c.showAbortDate(c.cfg.Now())
	return c.answer(http.StatusOK, &s3xml.UploadInitiated{Bucket: c.bucket, Key: c.key, UploadID: u.ID})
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

// partNumber returns the validated partNumber parameter.
func (c *call) partNumber() (int, error) {
	n, err := strconv.Atoi(c.query.Get("partNumber"))
	if err != nil || n < 1 || n > foci.MaxParts {
		return 0, s3err.Argument("partNumber", c.query.Get("partNumber"), "Part number must be an integer between 1 and %d, inclusive.", foci.MaxParts)
	}
	return n, nil
}

// upload looks up the multipart upload that the request refers to.
func (c *call) upload() (*upload.Upload, error) {
	u, err := c.uploads().Find(c.r.Context(), c.name(), c.query.Get("uploadId"))
	if err == nil && c.uploadEnded { // The policy has not been checked against this upload.
		return nil, s3err.NoSuchUpload
	}
	if errors.Is(err, s3err.NoSuchUpload) {
		if err := c.requireBucket(c.bucket); err != nil {
			return nil, err
		}
	}
	return u, err
}

// uploadPart handles UploadPart.
func (c *call) uploadPart() error {
	number, err := c.partNumber()
	if err != nil {
		return err
	}
	u, err := c.resumeUpload()
	if err != nil {
		return err
	}
	in, err := c.content(u.Algorithm)
	if err != nil {
		return err
	}
	if u.Algorithm == "" {
		in.Keep()
	} else if !u.Whole && !in.named {
		return s3err.InvalidRequest.With("Checksum Type mismatch occurred, expected checksum Type: %s, actual checksum Type: null", u.Algorithm)
	}
	ticket, err := c.budget.Upload(c.r.Context(), in.size, c.body)
	if err != nil {
		return err
	}
	defer ticket.Release()
	p, err := c.storePart(u, number, in, in.size, in.finish)
	if in.err != nil {
		return in.err
	}
	if err != nil {
		return err
	}
	p.MD5 = in.MD5()
	p.Sum = in.Sum()
	if u.Algorithm == "" {
		p.Sum = in.Kept()
	}
	if err := c.addPart(u, p); err != nil {
		return err
	}
	h := c.w.Header()
	h.Set("ETag", objmeta.Quoted(p.ETag()))
	kind, sum := in.Stored()
	h.Set(kind.Header(), sum)
	c.showUploadEncryption(u)
	c.w.WriteHeader(http.StatusOK)
	return nil
}

// addPart records a stored part, and frees the parts that it replaces.
func (c *call) addPart(u *upload.Upload, p *upload.Part) error {
	replaced, err := c.uploads().AddPart(c.r.Context(), u.ID, c.sealPart(u, p))
	if len(replaced) > 0 {
		session, n := c.s, u.Name
		c.cleanUp(u.ID, func(ctx context.Context) error { return session.Release(ctx, n, replaced...) })
	}
	return err
}

// storePart stores the content of a part. If storing or verification fails, it frees the stored
// chunks.
func (c *call) storePart(u *upload.Upload, number int, r io.Reader, size int64, verify func() error) (*upload.Part, error) {
	ctx := c.r.Context()
	one, err := c.writer().Upload(u.Name)
	if err != nil {
		return nil, err
	}
	if c.sse.object != nil {
		r, size = c.sse.object.Encrypt(number, r, size)
	}
	p, err := one.Part(ctx, number, r, size)
	if err == nil {
		err = verify()
	}
	if err != nil {
		c.free(ctx, one)
		return nil, err
	}
	return &upload.Part{Part: p}, nil
}

// free aborts a client.Upload. If its chunks cannot be freed at once, garbage collection frees them
// later.
func (c *call) free(ctx context.Context, u *client.Upload) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), freeTimeout)
	defer cancel()
	_ = u.Abort(ctx)
}

const freeTimeout = 10 * time.Second

// abortUpload handles AbortMultipartUpload. The parts are freed in the background.
func (c *call) abortUpload() error {
	u, err := c.upload()
	if err != nil {
		return err
	}
	if at, ok := objmeta.TimeIn(c.r.Header, "X-Amz-If-Match-Initiated-Time"); ok && at.Before(c.cfg.Now()) && !at.Equal(u.Began.Truncate(time.Second)) {
		return s3err.PreconditionFailed
	}
	if err := c.uploads().End(c.r.Context(), u.Name, u.ID); err != nil {
		return err
	}
	c.discardParts(u, nil)
	c.w.WriteHeader(http.StatusNoContent)
	return nil
}

// discardParts removes the part records of an ended upload in the background, and frees the parts whose
// numbers are not in keep.
func (s *Server) discardParts(u *upload.Upload, keep []int) {
	n, id := u.Name, u.ID
	s.cleanUp(id, func(ctx context.Context) error { return s.uploads().Discard(ctx, n, id, keep) })
}

// cleanUp runs a cleanup task of an upload in the background. This is best effort: [Server.expire]
// removes any records that remain, and the nodes free unused parts by age.
func (s *Server) cleanUp(id string, task func(context.Context) error) {
	select {
	case s.cleanupQueue <- struct{}{}:
	default:
		s.cfg.Log.Warn("too many multipart uploads await cleanup; the space of this upload returns later", "upload", id)
		return
	}
	s.tasks.Go(func() {
		s.cleanupSlots <- struct{}{}
		defer func() { <-s.cleanupSlots; <-s.cleanupQueue }()
		if err := task(s.running); err != nil {
			s.cfg.Log.Debug("cannot clean up after a multipart upload; its space returns later", "upload", id, "err", err)
		}
	})
}
