package multipart

import (
	"cmp"
	"crypto/md5"
	"fmt"
	"io"
	"net/http"
	"strconv"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/buckets/objmeta"
	"github.com/foci-store/foci/internal/buckets/upload"
	"github.com/foci-store/foci/internal/s3/objwrite"
	"github.com/foci-store/foci/internal/s3/request"
	"github.com/foci-store/foci/internal/s3proto/checksum"
	"github.com/foci-store/foci/internal/s3proto/s3err"
	"github.com/foci-store/foci/internal/s3proto/s3xml"
)

// UploadPartCopy handles UploadPartCopy.
func (h Handlers) UploadPartCopy() error {
	began := h.Req.Now()
	number, err := h.partNumber()
	if err != nil {
		return err
	}
	if err := h.Catalog.RequireBucket(h.Req.Context(), h.Req.Bucket); err != nil {
		return err
	}
	if _, _, err := request.ParseSource(h.Req.HTTP.Header.Get(request.CopySourceHeader)); err != nil {
		return err
	}
	u, err := h.resumeUpload()
	if err != nil {
		return err
	}
	from, err := h.Sources.Open()
	if err != nil {
		return err
	}
	defer from.Close()
	at, length, err := copyRange(h.Req.HTTP.Header, from.Info.Size)
	if err != nil {
		return err
	}
	earlier, err := h.Uploads.Earlier(h.Req.Context(), u.ID, number)
	if err != nil {
		return err
	}
	h.Sources.ChooseEncryption(new(objmeta.Attributes), from) // The completed object inherits the encryption of its parts.
	copyPart := h.streamPart
	if h.Sources.CanShare(from) && hasWholeParts(from, at, length) {
		copyPart = h.sharePart
	}
	h.SSE.ShowUpload(u) // A long copy sends its headers early.
	var p *upload.Part
	err = h.Req.KeepAlive(began, func() (err error) {
		if p, err = copyPart(u, number, from, at, length); err != nil {
			return objwrite.SourceError(err)
		}
		return h.addPart(u, p, earlier)
	})
	if err != nil {
		return err
	}
	out := &s3xml.CopiedPart{CopyResult: objwrite.CopyResult(foci.Version{Time: h.Req.Now().UnixNano()}, p.ETag())}
	if at := out.At(string(u.Algorithm)); at != nil {
		*at = p.Sum
	}
	return h.Req.SendXML(http.StatusOK, out)
}

// copyRange returns the range to copy from a source of the given size.
func copyRange(h http.Header, size int64) (at, length int64, err error) {
	length = size
	if text := h.Get(request.CopySourceHeader + "-Range"); text != "" {
		want, err := objmeta.ParseRange(text)
		if err != nil || !want.Bounded() {
			return 0, 0, s3err.Argument("x-amz-copy-source-range", text, "The x-amz-copy-source-range value must be of the form bytes=first-last where first and last are the zero-based offsets of the first and last bytes to copy")
		}
		var ok bool
		if at, length, ok = want.Exactly(size); !ok {
			return 0, 0, s3err.Argument("x-amz-copy-source-range", strconv.FormatInt(size, 10), "Range specified is not valid for source object of size: %d", size)
		}
	}
	if length > request.MaxContent {
		return 0, 0, s3err.EntityTooLarge
	}
	return at, length, nil
}

// hasWholeParts reports whether a range consists of whole parts of the source, whose chunks a copy can
// share. A large object that was stored in one request counts as one part.
func hasWholeParts(s *objwrite.Source, at, length int64) bool {
	if length == s.Info.Size {
		return length > foci.MaxPayload
	}
	sizes, err := objmeta.ParseSizes(s.Attributes.Parts)
	return err == nil && sizes.IsBoundary(at) && sizes.IsBoundary(at+length)
}

// streamPart reads a range of the source and stores it as a part.
func (h Handlers) streamPart(u *upload.Upload, number int, from *objwrite.Source, at, length int64) (*upload.Part, error) {
	r, err := from.ReadRange(at, length)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	d := checksum.NewDigest(r, cmp.Or(u.Algorithm, checksum.Default))
	p, err := h.storePart(u, number, d, length, func() error { return nil })
	if err != nil {
		return nil, err
	}
	p.MD5, p.Sum = d.MD5(), d.Sum()
	return p, nil
}

// sharePart makes a part that shares the chunks of a range of the source.
func (h Handlers) sharePart(u *upload.Upload, number int, from *objwrite.Source, at, length int64) (*upload.Part, error) {
	p := new(upload.Part)
	if err := describeRange(from, p, u.Algorithm, at, length); err != nil {
		return nil, err
	}
	one, err := h.Writer.ContentSession().UploadWithID(u.Name, u.ID)
	if err != nil {
		return nil, err
	}
	if p.Part, err = one.CopyPart(h.Req.Context(), number, from.Object, at, length); err != nil {
		objwrite.Free(h.Req.Context(), one)
		return nil, err
	}
	if !p.FitsRecord(u.ID) { // The range spans too many parts of the source. Another part may need the hold on the shared chunks, so let the hold expire instead of ending it.
		return h.streamPart(u, number, from, at, length)
	}
	return p, nil
}

// describeRange sets the ETag and the checksum of a part that is a range of the source. The required argument is the
// upload's checksum algorithm, or "". The range is read only if the upload requires a checksum that the source's
// attributes do not have.
func describeRange(s *objwrite.Source, p *upload.Part, required checksum.Algorithm, at, length int64) error {
	if length == s.Info.Size {
		p.MD5 = s.Attributes.MD5
		if s.Attributes.Algorithm == cmp.Or(required, checksum.Default) && objmeta.SumType(s.Attributes.Sum) == objmeta.FullObject {
			p.Sum = s.Attributes.Sum
		}
	}
	if required != "" && p.Sum == "" {
		r := s.Range(at, length)
		defer r.Close()
		d := checksum.NewDigest(r, required)
		if _, err := io.Copy(io.Discard, d); err != nil {
			return err
		}
		p.MD5, p.Sum = d.MD5(), d.Sum()
	}
	if p.MD5 == nil { // The MD5 of the range is unknown, so the ETag only identifies the range.
		tag := md5.Sum(fmt.Appendf(nil, "%s %d %d", s.Attributes.ETag(&s.Info), at, length))
		p.MD5 = tag[:]
	}
	return nil
}
