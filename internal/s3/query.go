package s3

import (
	"encoding/base64"
	"net/http"
	"strings"

	"github.com/foci-store/foci/internal/s3/checksum"
	"github.com/foci-store/foci/internal/s3/s3err"
	"github.com/foci-store/foci/internal/s3/s3op"
	"github.com/foci-store/foci/internal/s3/sigv4"
)

// route finds the operation. From then on, the headers of c.r include the x-amz-* parameters of a
// signed query, so handlers and policies need not know how a value was sent.
//
// The parameters are merged before the signature is verified, because x-amz-copy-source selects
// the operation. No handler runs unless the signature, which covers those parameters, is valid.
func (c *call) route(level s3op.Level) error {
	c.r.Header = sigv4.JoinAmzHeaders(c.sent.Header)
	signed := sigv4.Signed(c.sent.Header, c.query)
	if signed {
		merged, err := sigv4.MergeQuery(c.r.Header, c.query)
		if err != nil {
			return err
		}
		c.r.Header = merged
	}
	if err := s3op.Misuse(c.r, level, c.query); err != nil {
		return err
	}
	if c.op = s3op.Find(c.r, level, c.query); c.op == nil {
		return s3op.NotAllowed(c.r.Method, "SERVICE")
	}
	switch {
	case c.op.Name == "PostObject":
		if err := c.dropAmzHeaders(); err != nil {
			return err
		}
		return c.refuseUnsignedParameters()
	case !signed && c.r.Method != http.MethodGet && c.r.Method != http.MethodHead:
		return c.refuseUnsignedParameters()
	case c.op.Name == "PutObject" || c.op.Name == "UploadPart":
		c.dropPlaceholderChecksum()
	}
	return nil
}

// refuseUnsignedParameters fails if the query has parameters that stand for headers. It is called when
// no signature covers the query. Without this check, a write would succeed and silently ignore those
// parameters.
func (c *call) refuseUnsignedParameters() error {
	if names := sigv4.HeaderParameters(c.query); len(names) > 0 {
		return s3err.Argument(names[0], c.query.Get(names[0]), "The query parameter %.100q is not signed. Sign the URL, or send the value as a header or form field.", names[0])
	}
	return nil
}

// dropAmzHeaders removes the x-amz-* headers of a POST form. The form's signed policy covers only the
// form fields, not the headers. It fails for an encryption header, because dropping that header could
// store the file in plain text.
func (c *call) dropAmzHeaders() error {
	for name := range c.r.Header {
		if isEncryptionHeader(name) {
			return s3err.InvalidArgument.With("A POST form does not accept the header %.200s. Send the value as a form field.", strings.ToLower(name))
		}
		if strings.HasPrefix(name, "X-Amz-") {
			delete(c.r.Header, name)
		}
	}
	return nil
}

// dropPlaceholderChecksum removes the checksum of an empty body from an upload URL. The AWS SDK
// for JavaScript signs that checksum into the URL because it does not know the content yet.
func (c *call) dropPlaceholderChecksum() {
	if !c.query.Has("X-Amz-Algorithm") {
		return
	}
	for _, a := range checksum.All {
		sum := c.r.Header.Get(a.Header())
		if sum == "" || c.sent.Header.Get(a.Header()) != "" || sum != base64.StdEncoding.EncodeToString(a.New().Sum(nil)) {
			continue
		}
		c.placeholder = a
		c.r.Header.Del(a.Header())
		if strings.EqualFold(c.r.Header.Get("X-Amz-Sdk-Checksum-Algorithm"), string(a)) {
			c.r.Header.Del("X-Amz-Sdk-Checksum-Algorithm")
		}
	}
}
