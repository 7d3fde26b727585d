// Package checksum computes the checksums of the S3 API, and combines the checksums of parts into
// the checksum of an object. It has no state.
package checksum

import (
	"crypto/md5"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/base64"
	"hash"
	"hash/crc32"
	"strconv"
	"strings"

	"github.com/cespare/xxhash/v2"
	"github.com/minio/crc64nvme"
	"github.com/zeebo/xxh3"
)

// Algorithm is the S3 name of a checksum algorithm, such as "CRC32C".
type Algorithm string

// The algorithms.
const (
	CRC32     Algorithm = "CRC32"
	CRC32C    Algorithm = "CRC32C"
	CRC64NVME Algorithm = "CRC64NVME"
	SHA1      Algorithm = "SHA1"
	SHA256    Algorithm = "SHA256"
	SHA512    Algorithm = "SHA512"
	MD5       Algorithm = "MD5"
	XXHash64  Algorithm = "XXHASH64"
	XXHash3   Algorithm = "XXHASH3"
	XXHash128 Algorithm = "XXHASH128"
)

// All lists the supported algorithms.
var All = []Algorithm{CRC32, CRC32C, CRC64NVME, SHA1, SHA256, SHA512, MD5, XXHash64, XXHash3, XXHash128}

// Prefix is the prefix of the headers that carry a checksum.
const Prefix = "x-amz-checksum-"

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

const nvmePolynomial = 0x9a6c9329ac4bc9b5

// Parse finds an algorithm by its name, in upper or lower case. It reports whether the algorithm is
// supported.
func Parse(name string) (Algorithm, bool) {
	for _, a := range All {
		if strings.EqualFold(name, string(a)) {
			return a, true
		}
	}
	return "", false
}

// Header returns the name of the header or trailer that carries this algorithm's checksum.
func (a Algorithm) Header() string { return Prefix + strings.ToLower(string(a)) }

// New returns a hash that computes the checksum.
func (a Algorithm) New() hash.Hash {
	switch a {
	case CRC32:
		return crc32.NewIEEE()
	case CRC32C:
		return crc32.New(castagnoli)
	case CRC64NVME:
		return crc64nvme.New()
	case SHA1:
		return sha1.New()
	case SHA512:
		return sha512.New()
	case MD5:
		return md5.New()
	case XXHash64:
		return xxhash.New()
	case XXHash3:
		return xxh3.New()
	case XXHash128:
		return xxh3.New128()
	}
	return sha256.New()
}

// Valid reports whether text is a well-formed checksum for this algorithm.
func (a Algorithm) Valid(text string) bool {
	b, err := base64.StdEncoding.Strict().DecodeString(text)
	return err == nil && len(b) == a.New().Size()
}

// Linear reports whether the checksum of an object can be computed from the checksums of its parts.
func (a Algorithm) Linear() bool { return a == CRC32 || a == CRC32C || a == CRC64NVME }

// Part is the checksum of a part in base64, with the size of the part.
type Part struct {
	Sum  string
	Size int64
}

// Composite returns the checksum of the parts' checksums, followed by the number of parts, as in
// "SUM-3".
func (a Algorithm) Composite(parts []Part) string {
	h := a.New()
	for _, p := range parts {
		h.Write(decode(p.Sum))
	}
	return Encode(h) + "-" + strconv.Itoa(len(parts))
}

// Whole returns the checksum of the concatenated content of all parts. [Algorithm.Linear] must be true
// for the algorithm.
func (a Algorithm) Whole(parts []Part) string {
	width, poly := 8, uint64(nvmePolynomial)
	switch a {
	case CRC32:
		width, poly = 4, crc32.IEEE
	case CRC32C:
		width, poly = 4, crc32.Castagnoli
	}
	var sum uint64
	for _, p := range parts {
		var next uint64
		for _, b := range decode(p.Sum) {
			next = next<<8 | uint64(b)
		}
		sum = shift(sum, poly, width*8, p.Size) ^ next
	}
	var out [8]byte
	for i := range width {
		out[width-1-i] = byte(sum >> (8 * i))
	}
	return base64.StdEncoding.EncodeToString(out[:width])
}

func decode(sum string) []byte {
	b, _ := base64.StdEncoding.DecodeString(sum) // Invalid base64 yields only the bytes that were decoded before the error.
	return b
}

// Encode returns the sum of h in base64.
func Encode(h hash.Hash) string { return base64.StdEncoding.EncodeToString(h.Sum(nil)) }
