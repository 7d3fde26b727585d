package sigv4

import (
	"bufio"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"hash"
	"io"
	"net/http"
	"strconv"
	"strings"

	"github.com/foci-store/foci/internal/s3proto/s3err"
)

const (
	chunkBuffer = 16 << 10
	maxLine     = 1 << 10 // length limit of a chunk header or trailer line
	maxTrailers = 8
	// Some clients send each read from their source as a chunk, however small. To bound the cost of a body, it may have
	// freeChunks chunks, and one more for every minAverage bytes of content.
	freeChunks = 4096
	minAverage = 16
)

// emptyHash is the SHA-256 of the empty string.
const emptyHash = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"

// chunks decodes aws-chunked encoding: a sequence of "SIZE[;chunk-signature=…]\r\nDATA\r\n", ended
// by a chunk of size 0 and the trailers.
type chunks struct {
	r                 *bufio.Reader
	claim             *Claim    // nil: chunks are not signed
	sum               hash.Hash // sum hashes the current chunk's data.
	previousSignature string    // Each chunk's signature covers the previous signature.
	signature         string    // signature of the chunk that is being read
	remaining         int64     // remaining is the number of unread bytes in the current chunk.
	total             int64     // total is the number of content bytes that have been read.
	count             int64     // count is the number of chunks so far.
	open              bool      // open reports whether a chunk is being read.
	hasTrailers       bool      // hasTrailers reports whether trailers follow the last chunk.
	trailer           http.Header
	err               error
}

// Read implements io.Reader.
func (d *chunks) Read(p []byte) (int, error) {
	if d.err != nil || len(p) == 0 {
		return 0, d.err
	}
	for d.remaining == 0 {
		if d.err = d.next(); d.err != nil {
			return 0, d.err
		}
	}
	n, err := d.r.Read(p[:min(int64(len(p)), d.remaining)])
	d.remaining, d.total = d.remaining-int64(n), d.total+int64(n)
	if d.sum != nil {
		d.sum.Write(p[:n])
	}
	if err != nil {
		d.err = truncatedError(err)
	}
	return n, d.err
}

// next finishes the current chunk and starts reading the next chunk. It returns io.EOF after the last
// chunk.
func (d *chunks) next() error {
	if d.open {
		if line, err := d.line(); err != nil || line != "" {
			return malformedChunk("the length of a chunk does not match its declared size", err)
		}
		if err := d.verify(); err != nil {
			return err
		}
	}
	line, err := d.line()
	if err != nil {
		return malformedChunk("a chunk has no size", err)
	}
	size, extension, _ := strings.Cut(line, ";")
	n, err := strconv.ParseUint(size, 16, 63)
	if err != nil {
		return malformedChunk("a chunk has no size", nil)
	}
	signature, signed := strings.CutPrefix(extension, "chunk-signature=")
	if d.claim != nil && (!signed || len(signature) != 2*sha256.Size) {
		return malformedChunk("a chunk has no signature", nil)
	}
	d.signature, d.open = signature, true
	if d.remaining = int64(n); n > 0 {
		d.count++
		if d.count > freeChunks+d.total/minAverage {
			return s3err.InvalidChunkSize.About("Chunk", d.count).About("BadChunkSize", d.total/d.count)
		}
		return nil
	}
	if err := d.verify(); err != nil {
		return err
	}
	return d.end()
}

// verify checks the signature of the chunk that was just read.
func (d *chunks) verify() error {
	if d.claim == nil {
		return nil
	}
	text := algorithm + "-PAYLOAD\n" + d.claim.time + "\n" + d.claim.scopeText() + "\n" + d.previousSignature + "\n" + emptyHash + "\n" + hex.EncodeToString(d.sum.Sum(nil))
	d.sum.Reset()
	if !equal(d.signature, sign(d.claim.key, text)) {
		return s3err.SignatureDoesNotMatch.With("the signature of a chunk does not match")
	}
	d.previousSignature = d.signature
	return nil
}

// end reads the trailers, which end with an empty line. It returns io.EOF.
func (d *chunks) end() error {
	var signed strings.Builder
	signature := ""
	for range maxTrailers {
		line, err := d.line()
		if err != nil && !(errors.Is(err, io.EOF) && line == "") { // some clients leave the empty line out
			return malformedChunk("the body ends within its trailers", err)
		}
		if line == "" && err == nil && d.claim != nil && d.hasTrailers && signature == "" {
			continue // Some clients, and AWS's documentation, put an empty line before the signature.
		}
		if line == "" {
			return d.verifyTrailers(signed.String(), signature)
		}
		name, value, ok := strings.Cut(line, ":")
		name, value = strings.ToLower(strings.TrimSpace(name)), strings.TrimSpace(value)
		switch {
		case !ok || !d.hasTrailers:
			return malformedChunk("a trailer is malformed", nil)
		case name == "x-amz-trailer-signature":
			signature = value
		default:
			signed.WriteString(name + ":" + value + "\n")
			d.trailer.Set(name, value)
		}
	}
	return malformedChunk("there are too many trailers", nil)
}

func (d *chunks) verifyTrailers(signed, signature string) error {
	if d.claim == nil || !d.hasTrailers {
		return io.EOF
	}
	if signed == "" {
		return s3err.MalformedTrailer
	}
	sum := sha256.Sum256([]byte(signed))
	text := algorithm + "-TRAILER\n" + d.claim.time + "\n" + d.claim.scopeText() + "\n" + d.previousSignature + "\n" + hex.EncodeToString(sum[:])
	if !equal(signature, sign(d.claim.key, text)) {
		return s3err.SignatureDoesNotMatch.With("the signature of the trailers does not match")
	}
	return io.EOF
}

// line reads a line of limited length, and returns it without the line ending.
func (d *chunks) line() (string, error) {
	var b []byte
	for len(b) <= maxLine {
		c, err := d.r.ReadByte()
		if err != nil {
			return string(b), err
		}
		if c == '\n' {
			return strings.TrimSuffix(string(b), "\r"), nil
		}
		b = append(b, c)
	}
	return "", errLong
}

var errLong = errors.New("a line of the chunked body is too long")

// malformedChunk returns the error for malformed chunked encoding.
func malformedChunk(what string, err error) error {
	if err != nil && !errors.Is(err, errLong) {
		return truncatedError(err)
	}
	return s3err.IncompleteBody.Because(errors.New(what))
}

// truncatedError converts an unexpected end of the body to IncompleteBody.
func truncatedError(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return s3err.IncompleteBody.Because(io.ErrUnexpectedEOF)
	}
	return err
}
