package importer

import (
	"crypto/md5"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"net/http"
	"regexp"
	"strconv"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/buckets/objmeta"
	"github.com/foci-store/foci/internal/s3proto/checksum"
)

var (
	errMismatch = errors.New("the content is damaged")
	// errWrongParts reports that the assumed part sizes do not give the source's ETag.
	errWrongParts = errors.New("the parts of the object have different sizes")
)

var etagPattern = regexp.MustCompile(`^[0-9a-fA-F]{32}(?:-([1-9]\d{0,4}))?$`)

// parseETag reports whether an ETag has the form of an MD5, and returns its number of parts. The number is zero
// unless the ETag is from a multipart upload.
func parseETag(etag string) (parts int, isMD5 bool) {
	m := etagPattern.FindStringSubmatch(etag)
	if m == nil {
		return 0, false
	}
	parts, _ = strconv.Atoi(m[1]) // An empty text gives zero.
	if parts > foci.MaxParts {
		return 0, false
	}
	return parts, true
}

// certainty says how the sizes of an object's parts were found.
type certainty uint8

const (
	reported certainty = iota // The source reported every size.
	assumed                   // The source reported the first part's size, and can report the other sizes.
	guessed                   // The source reports no sizes.
)

// partSizes divides a multipart object. The zero value describes an object without parts.
type partSizes struct {
	sizes     []int64
	certainty certainty
}

// equalParts divides an object into count parts that have the same size, except for the last part. It returns nil
// if that size gives another number of parts.
func equalParts(total, size int64, count int) []int64 {
	if count == 1 {
		return []int64{total}
	}
	if size <= 0 || total <= 0 || (total-1)/size+1 != int64(count) {
		return nil
	}
	sizes := make([]int64, count)
	for i := range sizes {
		sizes[i] = min(size, total-int64(i)*size)
	}
	return sizes
}

// guessParts divides an object as a common S3 client would. The result has no sizes if no such client fits.
func guessParts(total int64, count int) partSizes {
	for _, mib := range [...]int64{8, 5, 16, 15, 10, 32, 50, 64, 100, 128, 256, 512} {
		if sizes := equalParts(total, mib<<20, count); sizes != nil {
			return partSizes{sizes, guessed}
		}
	}
	return partSizes{certainty: guessed}
}

// verifier computes the ETag and the checksum of content, and compares them with the
// source's values.
type verifier struct {
	etag       string
	strictETag bool // strictETag reports that the ETag must be an MD5, so that a difference means damage.
	parts      partSizes
	algorithm  checksum.Algorithm
	sum        string // sum is the source's checksum, or "".
	composite  bool   // composite reports that sum is the checksum of the parts' checksums.

	md5, check hash.Hash // md5 and check cover the current part.
	inPart     int64     // inPart is the number of bytes of the current part.
	size       int64
	partMD5s   []byte
	partSums   []checksum.Part
}

// newVerifier returns a verifier for the object that the headers describe.
func newVerifier(h http.Header, etag string, parts partSizes, opaqueETags bool) *verifier {
	_, isMD5 := parseETag(etag)
	v := &verifier{etag: etag, parts: parts, algorithm: checksum.Default, md5: md5.New()}
	v.strictETag = isMD5 && !opaqueETags && !strings.HasPrefix(h.Get(sseHeader), "aws:kms")
	for _, a := range checksum.All {
		sum, _, hasCount := strings.Cut(h.Get(a.Header()), "-")
		if a.Valid(sum) {
			v.algorithm, v.sum = a, h.Get(a.Header())
			v.composite = hasCount || h.Get("X-Amz-Checksum-Type") == objmeta.Composite || len(parts.sizes) > 0 && !a.Linear()
			break
		}
	}
	v.check = v.algorithm.New()
	return v
}

// add processes the next bytes of the content.
func (v *verifier) add(p []byte) {
	for rest := p; len(rest) > 0; {
		n := int64(len(rest))
		if i := len(v.partSums); i < len(v.parts.sizes)-1 {
			if n = min(n, v.parts.sizes[i]-v.inPart); n == 0 {
				v.endPart()
				continue
			}
		}
		v.md5.Write(rest[:n])
		v.check.Write(rest[:n])
		v.inPart, v.size, rest = v.inPart+n, v.size+n, rest[n:]
	}
}

func (v *verifier) endPart() {
	v.partMD5s = v.md5.Sum(v.partMD5s)
	v.partSums = append(v.partSums, checksum.Part{Sum: base64.StdEncoding.EncodeToString(v.check.Sum(nil)), Size: v.inPart})
	v.md5.Reset()
	v.check.Reset()
	v.inPart = 0
}

// finish returns the attributes of the content, and reports whether the ETag or the checksum has confirmed the
// content. It fails with errMismatch or errWrongParts. Call it once, after the last byte.
func (v *verifier) finish() (c objmeta.Content, verified bool, err error) {
	for v.endPart(); len(v.partSums) < len(v.parts.sizes); { // The last parts may be empty.
		v.endPart()
	}
	etag, sum := v.computedETag(), v.computedSum()
	etagOK, sumOK := strings.EqualFold(etag, v.etag), v.sum != "" && withoutCount(sum) == withoutCount(v.sum)
	exact := v.parts.certainty == reported || etagOK || sumOK && v.composite
	badSum := v.sum != "" && !sumOK
	switch {
	case badSum && (!v.composite || exact && len(v.parts.sizes) > 0):
		return c, false, fmt.Errorf("%w: its %s checksum is %s, but the source reports %s", errMismatch, v.algorithm, sum, foci.Clip(v.sum))
	case !exact && v.parts.certainty == assumed && (v.strictETag || badSum):
		return c, false, errWrongParts
	case exact && v.strictETag && !etagOK && !sumOK:
		return c, false, fmt.Errorf("%w: its ETag is %s, but the source reports %s; if this store's ETags are not MD5 sums, use --opaque-etags", errMismatch, etag, v.etag)
	}
	c = objmeta.Content{Size: &v.size, Algorithm: v.algorithm, Sum: sum, Joined: v.etag}
	if badSum { // The parts are unknown, so the composite checksum can be neither verified nor served.
		c.Algorithm, c.Sum = "", ""
	}
	switch {
	case len(v.parts.sizes) == 0 && (etag == v.etag || v.etag == ""):
		c.MD5, c.Joined = v.partMD5s, ""
	case len(v.parts.sizes) > 0 && exact:
		v.keepParts(&c)
	default: // Clients that download by part number get the content as one part.
		c.Parts = objmeta.Sizes(nil).Add(v.size, 1).String()
	}
	return c, etagOK || sumOK, nil
}

func (v *verifier) computedETag() string {
	if len(v.parts.sizes) == 0 {
		return hex.EncodeToString(v.partMD5s)
	}
	return fmt.Sprintf("%x-%d", md5.Sum(v.partMD5s), len(v.parts.sizes))
}

// computedSum returns the checksum in the source's form. Some stores do not mark a composite checksum.
func (v *verifier) computedSum() string {
	if len(v.parts.sizes) == 0 {
		return v.partSums[0].Sum
	}
	composite := v.algorithm.Composite(v.partSums)
	if v.composite || v.sum == withoutCount(composite) {
		return composite
	}
	return v.algorithm.Whole(v.partSums)
}

func withoutCount(sum string) string {
	text, _, _ := strings.Cut(sum, "-")
	return text
}

// keepParts records the parts as CompleteMultipartUpload does.
func (v *verifier) keepParts(c *objmeta.Content) {
	var runs objmeta.Sizes
	for _, size := range v.parts.sizes {
		runs = runs.Add(size, 1)
	}
	if len(runs) <= objmeta.MaxSizes {
		c.Parts = runs.String()
	}
	if v.sum != "" {
		c.KeepPartSums(v.partSums)
	}
}
