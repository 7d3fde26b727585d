package multipart

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net/http"
	"strconv"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/buckets/objmeta"
	"github.com/foci-store/foci/internal/buckets/upload"
	"github.com/foci-store/foci/internal/s3/objwrite"
	"github.com/foci-store/foci/internal/s3proto/s3err"
)

// UploadPart handles UploadPart.
func (h Handlers) UploadPart() error {
	number, err := h.partNumber()
	if err != nil {
		return err
	}
	u, err := h.resumeUpload()
	if err != nil {
		return err
	}
	in, err := h.Req.Content(u.Algorithm)
	if err != nil {
		return err
	}
	if u.Algorithm == "" {
		in.Keep()
	} else if !u.Whole && !in.Named {
		return s3err.InvalidRequest.With("Checksum Type mismatch occurred, expected checksum Type: %s, actual checksum Type: null", u.Algorithm)
	}
	ticket, err := h.Budget.Upload(h.Req.Context(), in.Length, h.Req.Body)
	if err != nil {
		return err
	}
	defer ticket.Release()
	earlier, err := h.Uploads.Earlier(h.Req.Context(), u.ID, number)
	if err != nil {
		return err
	}
	p, err := h.storePart(u, number, in, in.Length, in.Finish)
	if in.Err != nil {
		return in.Err
	}
	if err != nil {
		return err
	}
	p.MD5 = in.MD5()
	p.Sum = in.Sum()
	if u.Algorithm == "" {
		p.Sum = in.Kept()
	}
	if err := h.addPart(u, p, earlier); err != nil {
		return err
	}
	header := h.Req.W.Header()
	header.Set("ETag", objmeta.Quoted(p.ETag()))
	kind, sum := in.Stored()
	header.Set(kind.Header(), sum)
	h.SSE.ShowUpload(u)
	h.Req.W.WriteHeader(http.StatusOK)
	return nil
}

// partNumber returns the validated partNumber parameter.
func (h Handlers) partNumber() (int, error) {
	n, err := strconv.Atoi(h.Req.Query.Get("partNumber"))
	if err != nil || n < 1 || n > foci.MaxParts {
		return 0, s3err.Argument("partNumber", h.Req.Query.Get("partNumber"), "Part number must be an integer between 1 and %d, inclusive", foci.MaxParts)
	}
	return n, nil
}

// addPart records a stored part, and frees the parts that it replaces. It fails with NoSuchUpload if the upload has ended.
//
// An abort or a completion ends the upload, and then discards the recorded parts. addPart records the part, and then
// looks for the upload. At least one of the two requests therefore sees the other's write, and discards the part.
func (h Handlers) addPart(u *upload.Upload, p *upload.Part, earlier []string) error {
	ctx := context.WithoutCancel(h.Req.Context()) // Ignore cancellation, because a client that aborts an upload also closes its connections.
	replaced, err := h.Uploads.AddPart(ctx, u.ID, h.SSE.SealPart(u, p), earlier)
	if len(replaced) > 0 {
		session, n := h.Session, u.Name
		h.Cleaner.Go(u.ID, func(ctx context.Context) error { return session.Release(ctx, n, replaced...) })
	}
	_, findErr := h.Uploads.Find(ctx, u.Name, u.ID)
	if errors.Is(findErr, s3err.NoSuchUpload) {
		h.discardParts(u, nil) // The parts that a completed object uses are not freed.
	}
	return cmp.Or(err, findErr)
}

// storePart stores the content of a part. If storing or verification fails, it frees the stored
// chunks.
func (h Handlers) storePart(u *upload.Upload, number int, r io.Reader, size int64, verify func() error) (*upload.Part, error) {
	ctx := h.Req.Context()
	one, err := h.Writer.ContentSession().Upload(u.Name)
	if err != nil {
		return nil, err
	}
	if h.SSE.Object != nil {
		r, size = h.SSE.Object.Encrypt(number, r, size)
	}
	p, err := one.Part(ctx, number, r, size)
	if err == nil {
		err = verify()
	}
	if err != nil {
		objwrite.Free(ctx, one)
		return nil, err
	}
	return &upload.Part{Part: p, Free: func() { objwrite.Free(ctx, one) }}, nil
}
