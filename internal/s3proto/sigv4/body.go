package sigv4

import (
	"bufio"
	"crypto/sha256"
	"encoding/hex"
	"hash"
	"io"
	"net/http"
	"strings"

	"github.com/foci-store/foci/internal/s3proto/s3err"
)

// Body is the decoded content of a request. If a signature or length is wrong, Read fails instead
// of returning io.EOF. Content is therefore authentic only once it has been read to the end.
type Body struct {
	io.Reader
	Trailer http.Header // Trailer is filled in at the end of the content. It is nil unless the body is chunked.
}

// Streams reports whether the body uses aws-chunked encoding, so that its length differs from the
// content's.
func (c *Claim) Streams() bool { return c != nil && strings.HasPrefix(c.payload, streaming) }

// Body decodes and verifies the body of a verified request.
func (c *Claim) Body(r io.Reader) Body {
	switch {
	case c == nil || c.payload == unsigned:
		return Body{Reader: r}
	case !c.Streams():
		return Body{Reader: &hashed{r: r, sum: sha256.New(), want: c.payload}}
	}
	d := &chunks{r: bufio.NewReaderSize(r, chunkBuffer), trailer: http.Header{}, hasTrailers: c.payload != signedChunks}
	if c.payload != unsignedTrailer {
		d.claim, d.previousSignature, d.sum = c, c.signature, sha256.New()
	}
	return Body{d, d.trailer}
}

// hashed reads a body and verifies it against the hash that the request declares.
type hashed struct {
	r    io.Reader
	sum  hash.Hash
	want string
}

// Read implements io.Reader.
func (h *hashed) Read(p []byte) (int, error) {
	n, err := h.r.Read(p)
	h.sum.Write(p[:n])
	if err == io.EOF {
		if got := hex.EncodeToString(h.sum.Sum(nil)); got != h.want {
			return n, s3err.ContentHashMismatch.About("ClientComputedContentSHA256", h.want).About("S3ComputedContentSHA256", got)
		}
	}
	return n, err
}
