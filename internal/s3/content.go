package s3

import (
	"encoding/base64"
	"encoding/hex"
	"errors"
	"io"
	"net/http"
	"strconv"
	"strings"

	"github.com/foci-store/foci/internal/s3/checksum"
	"github.com/foci-store/foci/internal/s3/s3err"
	"github.com/foci-store/foci/internal/s3/sigv4"
)

// maxContent is the largest body that one request may store.
const maxContent = 5 << 30

// content is a request body with its expected checksums. It can be verified only after it has been
// read completely, so nothing may be committed before finish succeeds.
type content struct {
	*checksum.Digest
	size int64

	body      sigv4.Body
	md5       string // md5 is the expected MD5 in base64, or empty.
	algorithm checksum.Algorithm
	sum       string // sum is the expected checksum in base64, or empty if no header has one.
	trailer   string // trailer names the trailer that has the checksum, or is empty.
	named     bool   // named reports whether the client chose the algorithm.
	err       error  // the first error from Read or finish
}

// content wraps the unread request body. The kind argument is the checksum algorithm that the body
// must use, or "" to accept any algorithm or none.
func (c *call) content(kind checksum.Algorithm) (*content, error) {
	in, err := c.plain()
	if err != nil {
		return nil, err
	}
	if err := in.findSum(c.r.Header); err != nil {
		return nil, err
	}
	if in.algorithm == "" && (kind == "" || kind == c.placeholder) {
		in.algorithm = c.placeholder
	}
	in.named = in.algorithm != ""
	switch {
	case !in.named:
		in.algorithm = kind
	case kind != "" && kind != in.algorithm:
		return nil, s3err.InvalidRequest.With("Checksum Type mismatch occurred, expected checksum Type: %s, actual checksum Type: %s", kind, in.algorithm)
	}
	in.Digest = checksum.NewDigest(in.body, in.algorithm)
	return in, nil
}

// plain wraps a request body that the x-amz-checksum-* headers do not describe.
func (c *call) plain() (*content, error) {
	h := c.r.Header
	in := &content{size: c.r.ContentLength, md5: h.Get("Content-Md5")}
	if h.Values("Content-Md5") != nil && !validMD5(in.md5) {
		return nil, s3err.InvalidDigest.About("Content-MD5", in.md5)
	}
	if c.claim.Streams() {
		n, err := strconv.ParseInt(h.Get("X-Amz-Decoded-Content-Length"), 10, 64)
		if err != nil || n < 0 {
			return nil, s3err.MissingLength
		}
		in.size = n
	}
	switch {
	case in.size < 0:
		return nil, s3err.MissingLength
	case in.size > maxContent:
		return nil, s3err.EntityTooLarge.About("ProposedSize", in.size).About("MaxSizeAllowed", int64(maxContent))
	}
	in.body = c.claim.Body(c.r.Body)
	in.Digest = checksum.NewDigest(in.body, "")
	return in, nil
}

// findSum finds the checksum that the headers announce.
func (in *content) findSum(h http.Header) error {
	var names []string
	for name := range h {
		kind, is := strings.CutPrefix(strings.ToLower(name), checksum.Prefix)
		if is && kind != "algorithm" && kind != "type" && kind != "mode" {
			names = append(names, kind)
		}
	}
	if len(names) > 1 {
		return s3err.ManyChecksums
	}
	for _, kind := range names {
		a, known := checksum.Parse(kind)
		if !known {
			return s3err.InvalidRequest.With("The algorithm type you specified in x-amz-checksum- header is invalid.")
		}
		in.algorithm, in.sum = a, h.Get(a.Header())
		if !a.Valid(in.sum) {
			return s3err.InvalidRequest.With("Value for %s header is invalid.", a.Header())
		}
	}
	if trailer := strings.ToLower(strings.TrimSpace(h.Get("X-Amz-Trailer"))); trailer != "" {
		a, ok := checksum.Parse(strings.TrimPrefix(trailer, checksum.Prefix))
		if !ok {
			return s3err.InvalidRequest.With("The value specified in the x-amz-trailer header is not supported")
		}
		if in.sum != "" {
			return s3err.ManyChecksums
		}
		in.algorithm, in.trailer = a, trailer
	}
	if name := h.Get("X-Amz-Sdk-Checksum-Algorithm"); name != "" {
		a, ok := checksum.Parse(name)
		if !ok || in.algorithm != "" && in.algorithm != a {
			return s3err.InvalidRequest.With("Value for x-amz-sdk-checksum-algorithm header is invalid.")
		}
		in.algorithm = a
	}
	return nil
}

// Read implements io.Reader.
func (in *content) Read(p []byte) (int, error) {
	n, err := in.Digest.Read(p)
	if errors.Is(err, io.EOF) && in.Size < in.size && in.err == nil {
		in.err = s3err.WrongLength
	}
	if err != nil && !errors.Is(err, io.EOF) && in.err == nil {
		if errors.Is(err, io.ErrUnexpectedEOF) {
			err = s3err.IncompleteBody.Because(err)
		}
		in.err = err
	}
	return n, err
}

// finish verifies the body. Call it after all content has been read.
func (in *content) finish() error {
	if in.err == nil {
		in.err = in.verify()
	}
	return in.err
}

// rest reads the remainder of the body and verifies the complete body.
func (in *content) rest() error {
	if _, err := io.Copy(io.Discard, in); err != nil {
		return err
	}
	return in.finish()
}

func (in *content) verify() error {
	var one [1]byte
	n, err := io.ReadFull(in.body, one[:]) // Signatures and trailers follow the content.
	switch {
	case n > 0 || in.Size != in.size:
		return s3err.WrongLength
	case !errors.Is(err, io.EOF):
		return err
	case in.md5 != "" && !in.MD5Is(in.md5):
		want, _ := base64.StdEncoding.DecodeString(in.md5) // call.plain has validated the encoding.
		return s3err.BadDigest.About("CalculatedDigest", base64.StdEncoding.EncodeToString(in.MD5())).About("ExpectedDigest", hex.EncodeToString(want))
	}
	if in.trailer == "" && len(in.body.Trailer) > 0 {
		return s3err.MalformedTrailer // An unannounced trailer would go unverified.
	}
	want := in.sum
	if in.trailer != "" {
		if want = in.body.Trailer.Get(in.trailer); want == "" {
			return s3err.MalformedTrailer
		}
	}
	if in.trailer != "" && !in.algorithm.Valid(want) {
		return s3err.InvalidRequest.With("Value for %s trailing header is invalid.", in.trailer)
	}
	if want != "" && want != in.Sum() {
		return s3err.BadDigest.With("The %s you specified did not match the calculated checksum.", in.algorithm)
	}
	return nil
}
