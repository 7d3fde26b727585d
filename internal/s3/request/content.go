package request

import (
	"encoding/base64"
	"encoding/hex"
	"errors"
	"io"
	"net/http"
	"strconv"
	"strings"

	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/s3proto/checksum"
	"github.com/foci-store/foci/internal/s3proto/s3err"
	"github.com/foci-store/foci/internal/s3proto/sigv4"
)

// MaxContent is the largest body that one request may store.
const MaxContent = 5 << 30

// Content is a request body with its expected checksums. It can be verified only after it has been
// read completely, so nothing may be committed before Finish succeeds.
type Content struct {
	*checksum.Digest
	Length    int64  // Length is the announced size of the content.
	WantMD5   string // WantMD5 is the expected MD5 in base64, or empty.
	Algorithm checksum.Algorithm
	WantSum   string // WantSum is the expected checksum in base64, or empty if no header has one.
	Named     bool   // Named reports whether the client chose the algorithm.
	Err       error  // Err is the first error from Read or Finish.

	body    sigv4.Body
	trailer string // trailer names the trailer that has the checksum, or is empty.
}

// Content wraps the unread request body. The kind argument is the checksum algorithm that the body
// must use, or "" to accept any algorithm or none.
func (r *Request) Content(kind checksum.Algorithm) (*Content, error) {
	in, err := r.PlainContent()
	if err != nil {
		return nil, err
	}
	if err := in.findSum(r.HTTP.Header); err != nil {
		return nil, err
	}
	if in.Algorithm == "" && (kind == "" || kind == r.placeholder) {
		in.Algorithm = r.placeholder
	}
	in.Named = in.Algorithm != ""
	switch {
	case !in.Named:
		in.Algorithm = kind
	case kind != "" && kind != in.Algorithm:
		return nil, s3err.InvalidRequest.With("Checksum Type mismatch occurred, expected checksum Type: %s, actual checksum Type: %s", kind, in.Algorithm)
	}
	in.Digest = checksum.NewDigest(in.body, in.Algorithm)
	return in, nil
}

// PlainContent wraps a request body that the x-amz-checksum-* headers do not describe.
func (r *Request) PlainContent() (*Content, error) {
	h := r.HTTP.Header
	in := &Content{Length: r.HTTP.ContentLength, WantMD5: h.Get("Content-Md5")}
	if h.Values("Content-Md5") != nil && !validMD5(in.WantMD5) {
		return nil, s3err.InvalidDigest.About("Content-MD5", in.WantMD5)
	}
	if r.Claim.Streams() {
		n, err := strconv.ParseInt(h.Get("X-Amz-Decoded-Content-Length"), 10, 64)
		if err != nil || n < 0 {
			return nil, s3err.MissingLength
		}
		in.Length = n
	}
	switch {
	case in.Length < 0:
		return nil, s3err.MissingLength
	case in.Length > MaxContent:
		return nil, s3err.EntityTooLarge.About("ProposedSize", in.Length).About("MaxSizeAllowed", int64(MaxContent))
	}
	in.body = r.Claim.Body(r.HTTP.Body)
	in.Digest = checksum.NewDigest(in.body, "")
	return in, nil
}

// findSum finds the checksum that the headers announce.
func (in *Content) findSum(h http.Header) error {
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
		in.Algorithm, in.WantSum = a, h.Get(a.Header())
		if !a.Valid(in.WantSum) {
			return s3err.InvalidRequest.With("Value for %s header is invalid.", a.Header())
		}
	}
	if trailer := strings.ToLower(strings.TrimSpace(h.Get("X-Amz-Trailer"))); trailer != "" {
		a, ok := checksum.Parse(strings.TrimPrefix(trailer, checksum.Prefix))
		if !ok {
			return s3err.InvalidRequest.With("The value specified in the x-amz-trailer header is not supported")
		}
		if in.WantSum != "" {
			return s3err.ManyChecksums
		}
		in.Algorithm, in.trailer = a, trailer
	}
	if name := h.Get("X-Amz-Sdk-Checksum-Algorithm"); name != "" {
		a, ok := checksum.Parse(name)
		if !ok || in.Algorithm != "" && in.Algorithm != a {
			return s3err.InvalidRequest.With("Value for x-amz-sdk-checksum-algorithm header is invalid.")
		}
		in.Algorithm = a
	}
	return nil
}

// Read implements io.Reader.
func (in *Content) Read(p []byte) (int, error) {
	n, err := in.Digest.Read(p)
	if errors.Is(err, io.EOF) && in.Size < in.Length && in.Err == nil {
		in.Err = s3err.WrongLength
	}
	if err != nil && !errors.Is(err, io.EOF) && in.Err == nil {
		if errors.Is(err, io.ErrUnexpectedEOF) {
			err = s3err.IncompleteBody.Because(err)
		}
		in.Err = err
	}
	return n, err
}

// Finish verifies the body. Call it after all content has been read.
func (in *Content) Finish() error {
	if in.Err == nil {
		in.Err = in.verify()
	}
	return in.Err
}

// Drain reads the remainder of the body and verifies the complete body.
func (in *Content) Drain() error {
	if _, err := io.Copy(io.Discard, in); err != nil {
		return err
	}
	return in.Finish()
}

func (in *Content) verify() error {
	var one [1]byte
	n, err := io.ReadFull(in.body, one[:]) // Signatures and trailers follow the content.
	switch {
	case n > 0 || in.Size != in.Length:
		return s3err.WrongLength
	case !errors.Is(err, io.EOF):
		return err
	case in.WantMD5 != "" && !in.MD5Is(in.WantMD5):
		want, _ := base64.StdEncoding.DecodeString(in.WantMD5) // PlainContent has validated the encoding.
		return s3err.BadDigest.About("CalculatedDigest", base64.StdEncoding.EncodeToString(in.MD5())).About("ExpectedDigest", hex.EncodeToString(want))
	}
	if in.trailer == "" && len(in.body.Trailer) > 0 {
		return s3err.MalformedTrailer // An unannounced trailer would go unverified.
	}
	want := in.WantSum
	if in.trailer != "" {
		if want = in.body.Trailer.Get(in.trailer); want == "" {
			return s3err.MalformedTrailer
		}
	}
	if in.trailer != "" && !in.Algorithm.Valid(want) {
		return s3err.InvalidRequest.With("Value for %s trailing header is invalid.", in.trailer)
	}
	if want != "" && want != in.Sum() {
		return s3err.BadDigest.With("The %s you specified did not match the calculated checksum.", in.Algorithm)
	}
	return nil
}

func validMD5(text string) bool {
	b, err := base64.StdEncoding.DecodeString(text)
	return err == nil && len(b) == 16
}

// ReadDocument reads and verifies a body that is no larger than a bucket setting.
func (r *Request) ReadDocument() ([]byte, error) {
	in, err := r.Content("")
	if err != nil {
		return nil, err
	}
	if in.Length > reserved.MaxSetting {
		return nil, s3err.MalformedXML.With("the request body is larger than %d bytes", reserved.MaxSetting)
	}
	text, err := io.ReadAll(in)
	if err == nil {
		err = in.Finish()
	}
	return text, err
}
