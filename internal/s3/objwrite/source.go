package objwrite

import (
	"cmp"
	"errors"
	"io"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/catalog"
	"github.com/foci-store/foci/internal/buckets/objmeta"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/s3/access"
	"github.com/foci-store/foci/internal/s3/limit"
	"github.com/foci-store/foci/internal/s3/lookup"
	"github.com/foci-store/foci/internal/s3/request"
	"github.com/foci-store/foci/internal/s3/sse"
	"github.com/foci-store/foci/internal/s3proto/iam"
	"github.com/foci-store/foci/internal/s3proto/s3err"
	"github.com/foci-store/foci/internal/s3proto/s3xml"
)

// Sources authorizes and opens the source of a CopyObject or UploadPartCopy request.
type Sources struct {
	Req     *request.Request
	Catalog *catalog.Catalog
	Budget  *limit.Budget
	Access  *access.Checker
	SSE     *sse.State
	Finder  *lookup.Finder
}

// Source is the source object of a copy. It must be closed.
type Source struct {
	sse.Readable
	Info       client.Info
	Attributes *objmeta.Attributes
	// Version is the version ID in the request, or "".
	Version string
	// encryption is like Info.Encryption, but accounts for encrypted appends.
	encryption client.Encryption

	found  *lookup.Object
	ticket *limit.Ticket
	pass   *limit.Pass
}

// ReadRange reads a part of the source within the request's limits on bytes per second.
func (s *Source) ReadRange(at, length int64) (io.ReadCloser, error) {
	r, err := s.Readable.ReadRange(at, length)
	if err != nil {
		return nil, err
	}
	paced, err := s.pass.Reader(r, length, s.ticket)
	if err != nil {
		_ = r.Close() // Nothing was read.
		return nil, err
	}
	return struct {
		io.Reader
		io.Closer
	}{paced, r}, nil
}

// Close closes the object and releases the memory that was reserved for the copy.
func (s *Source) Close() error {
	s.found.Close()
	s.ticket.Release()
	return nil
}

// Open admits a copy and opens the object that x-amz-copy-source names. The size is unknown
// until the object is open, so every copy is first admitted as a small request. A large source is
// then closed, admitted as a large request and opened again.
func (src *Sources) Open() (*Source, error) {
	s, err := src.admit(src.Budget.Small, foci.MaxPayload)
	if err != nil || s.Info.Size <= limit.MaxSmall {
		return s, err
	}
	_ = s.Close() // never fails
	return src.admit(src.Budget.Large, 2*limit.MaxRequest)
}

func (src *Sources) admit(gate *limit.Gate, memory int64) (*Source, error) {
	ticket, err := gate.Admit(src.Req.Context(), memory, nil)
	if err != nil {
		return nil, err
	}
	s, err := src.openSource()
	if err != nil {
		ticket.Release()
		return nil, err
	}
	s.ticket, s.pass = ticket, src.Req.Body.Pass
	ticket.Shrink(2 * min(s.Info.Size, limit.MaxRequest)) // The content is read and written.
	return s, nil
}

func (src *Sources) openSource() (*Source, error) {
	n, id, err := request.ParseSource(src.Req.HTTP.Header.Get(request.CopySourceHeader))
	if err != nil {
		return nil, err
	}
	if err := src.Access.May(rights.Read, "GetObject", id, n.Bucket, n.Key); err != nil {
		return nil, src.Finder.RevealAbsence(n, id, err)
	}
	if owner := src.Req.HTTP.Header.Get("X-Amz-Source-Expected-Bucket-Owner"); owner != "" && !iam.IsOwner(owner) {
		return nil, s3err.AccessDenied
	}
	o, err := src.Finder.Find(n, id)
	if err != nil {
		if _, marker := lookup.DeleteMarkerIn(err); marker && id != "" {
			return nil, s3err.InvalidRequest.With("The source of a copy request may not specifically refer to a delete marker by version id.")
		}
		return nil, src.Finder.HideAbsence(n, src.Finder.NotFound(n, id, err))
	}
	s := &Source{Info: o.Info, Attributes: o.Attributes, Version: id, found: o}
	if id != "" || s.Info.VersionID != client.NullVersion {
		src.Req.W.Header().Set("X-Amz-Copy-Source-Version-Id", string(s.Info.VersionID))
	}
	key, err := sse.CheckCustomerKey(src.SSE.Source, &s.Info, s.Attributes)
	if err == nil {
		err = objmeta.CheckConditions(src.Req.HTTP.Header, request.CopySourceHeader+"-", &s.Info, s.Attributes)
	}
	if err == nil {
		s.encryption, err = o.ContentEncryption()
	}
	if err == nil {
		s.Readable, err = o.Decrypt(key)
	}
	if err != nil {
		o.Close()
		return nil, err
	}
	return s, nil
}

// ChooseEncryption selects the encryption of a copy. If neither the request nor the bucket chooses one,
// the copy keeps the master key of its source, so that a copy never stores such content in plain text.
func (src *Sources) ChooseEncryption(a *objmeta.Attributes, from *Source) {
	src.SSE.Label = cmp.Or(src.SSE.Label, src.Catalog.DefaultEncryption(src.Req.Bucket))
	if src.SSE.Label.IsZero() && from.encryption.Key != "" {
		src.SSE.Label, a.KMS = from.encryption, from.Attributes.KMS
	}
}

// CanShare reports whether the object that the request writes may share the chunks of a source.
func (src *Sources) CanShare(from *Source) bool {
	return from.Object != nil && from.Info.Name.Bucket == src.Req.Bucket && from.Plain == nil && from.Info.Encryption == src.SSE.Label
}

// ChangesEncryption reports whether a copy asks for encryption or changes the encryption of its source.
func (src *Sources) ChangesEncryption(from *Source) bool {
	asks := src.Req.HTTP.Header.Get(request.SSEHeader) != "" || src.SSE.Customer != nil
	return asks || src.Catalog.StoredEncryption(src.Req.Context(), &from.Info) != src.SSE.Label
}

// SourceError converts the error of a copy whose source lost its content after it was opened. The
// AWS SDKs retry SlowDown, and the retry finds either newer content or no source.
func SourceError(err error) error {
	if errors.Is(err, foci.Gone) && foci.KindOf(err) != foci.OutcomeUnknown {
		return s3err.SlowDown.With("The source was deleted or replaced during the copy. Nothing was copied. Send the request again.").Because(err)
	}
	if errors.Is(err, foci.Corrupt) { // The usual translation for a put would report the corrupt source as an invalid request.
		return s3err.Internal.Because(err)
	}
	return err
}

// CopyResult returns the fields that the responses of CopyObject and UploadPartCopy share.
func CopyResult(v foci.Version, etag string) s3xml.CopyResult {
	return s3xml.CopyResult{LastModified: s3xml.Time(time.Unix(0, v.Time)), ETag: objmeta.Quoted(etag)}
}
