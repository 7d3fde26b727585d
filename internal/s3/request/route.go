package request

import (
	"encoding/base64"
	"net/http"
	"strings"

	"github.com/foci-store/foci/internal/s3proto/checksum"
	"github.com/foci-store/foci/internal/s3proto/s3err"
	"github.com/foci-store/foci/internal/s3proto/s3op"
	"github.com/foci-store/foci/internal/s3proto/sigv4"
)

// Route finds the operation. From then on, the headers of r.HTTP include the x-amz-* parameters of a
// signed query, so handlers and policies need not know how a value was sent.
//
// The parameters are merged before the signature is verified, because x-amz-copy-source selects
// the operation. No handler runs unless the signature, which covers those parameters, is valid.
func (r *Request) Route(level s3op.Level) error {
	r.HTTP.Header = sigv4.JoinAmzHeaders(r.Sent.Header)
	signed := sigv4.Signed(r.Sent.Header, r.Query)
	if signed {
		merged, err := sigv4.MergeQuery(r.HTTP.Header, r.Query)
		if err != nil {
			return err
		}
		r.HTTP.Header = merged
	}
	if err := s3op.Misuse(r.HTTP, level, r.Query); err != nil {
		return err
	}
	if r.Op = s3op.Find(r.HTTP, level, r.Query); r.Op == nil {
		return r.noOperation(level)
	}
	if err := r.Op.CheckIntent(r.HTTP, r.Query); err != nil {
		return err
	}
	switch {
	case r.Op.Name == "PostObject":
		if err := r.dropAmzHeaders(); err != nil {
			return err
		}
		return r.refuseUnsignedParameters()
	case !signed && r.HTTP.Method != http.MethodGet && r.HTTP.Method != http.MethodHead:
		return r.refuseUnsignedParameters()
	case r.Op.Name == "PutObject" || r.Op.Name == "UploadPart":
		r.dropPlaceholderChecksum()
	}
	return nil
}

// noOperation returns the error for a request that matches no operation.
func (r *Request) noOperation(level s3op.Level) error {
	fault := s3op.NotAllowed(r.HTTP.Method, "SERVICE")
	if level != s3op.Service || r.HTTP.Method == http.MethodPost && len(r.Query) == 0 { // Test suites compare S3's message.
		return fault
	}
	return s3op.OtherCall(fault, "The request's path names no bucket.")
}

// refuseUnsignedParameters fails if the query has parameters that stand for headers. It is called when
// no signature covers the query. Without this check, a write would succeed and silently ignore those
// parameters.
func (r *Request) refuseUnsignedParameters() error {
	if names := sigv4.HeaderParameters(r.Query); len(names) > 0 {
		return s3err.Argument(names[0], r.Query.Get(names[0]), "The query parameter %.100q is not signed. Sign the URL, or send the value as a header or form field.", names[0])
	}
	return nil
}

// dropAmzHeaders removes the x-amz-* headers of a POST form. The form's signed policy covers only the
// form fields, not the headers. It fails for an encryption header, because dropping that header could
// store the file in plain text.
func (r *Request) dropAmzHeaders() error {
	for name := range r.HTTP.Header {
		if IsEncryptionHeader(name) {
			return s3err.InvalidArgument.With("A POST form does not accept the header %.200s. Send the value as a form field.", strings.ToLower(name))
		}
		if strings.HasPrefix(name, "X-Amz-") {
			delete(r.HTTP.Header, name)
		}
	}
	return nil
}

// dropPlaceholderChecksum removes the checksum of an empty body from an upload URL. The AWS SDK
// for JavaScript signs that checksum into the URL because it does not know the content yet.
func (r *Request) dropPlaceholderChecksum() {
	if !r.Query.Has("X-Amz-Algorithm") {
		return
	}
	for _, a := range checksum.All {
		sum := r.HTTP.Header.Get(a.Header())
		if sum == "" || r.Sent.Header.Get(a.Header()) != "" || sum != base64.StdEncoding.EncodeToString(a.New().Sum(nil)) {
			continue
		}
		r.placeholder = a
		r.HTTP.Header.Del(a.Header())
		if strings.EqualFold(r.HTTP.Header.Get("X-Amz-Sdk-Checksum-Algorithm"), string(a)) {
			r.HTTP.Header.Del("X-Amz-Sdk-Checksum-Algorithm")
		}
	}
}
