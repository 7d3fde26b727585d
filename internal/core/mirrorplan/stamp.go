package mirrorplan

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"regexp"
	"slices"

	"github.com/foci-store/foci"
)

// Sum is a short hash.
type Sum [8]byte

// SumOf hashes a list of strings and numbers.
func SumOf(values ...any) Sum {
	var b []byte
	for _, v := range values {
		text := fmt.Sprint(v)
		b = fmt.Appendf(b, "%d:%s", len(text), text)
	}
	sum := sha256.Sum256(b)
	return Sum(sum[:])
}

// Fingerprint identifies content by the values that every S3 store lists.
func Fingerprint(size int64, etag string) Sum { return SumOf(size, etag) }

// Origin identifies the version from which a chain of copies began.
type Origin struct {
	ID          foci.Version // ID is zero if it is not known.
	Fingerprint Sum
}

// MaxPath is the longest chain of mirrors that a stamp can record.
const MaxPath = 8

// Stamp is stored with each copy. Its encoding is a stored format.
type Stamp struct {
	// Path lists the mirrors that the content has passed through. The last mirror wrote this copy.
	Path []uint64
	// Version and Sum identify the copied version in the source; see [Version].
	Version foci.Version
	Sum     Sum
	// High is the highest source version ID that the mirror had copied when it wrote this copy, including the ID of
	// this copy's version.
	High   foci.Version
	Origin Origin
	// KeySeal and ETagSeal bind the stamp to its object, because clients copy metadata to other keys and
	// to other content.
	KeySeal, ETagSeal [4]byte
}

const (
	stampFormat = 1
	stampFixed  = 1 + 16 + 8 + 16 + 16 + 8 + 4 + 4 // bytes before the path
)

// Seal binds the stamp to an object. For a multipart object, etag needs only the suffix "-N".
func (s *Stamp) Seal(key string, size int64, etag string) {
	s.KeySeal, s.ETagSeal = seals(key, size, etag)
}

// Describes reports whether the stamp was sealed for an object. An empty etag is not compared.
func (s *Stamp) Describes(key string, size int64, etag string) bool {
	k, e := seals(key, size, etag)
	return k == s.KeySeal && (etag == "" || e == s.ETagSeal)
}

func seals(key string, size int64, etag string) (keySeal, etagSeal [4]byte) {
	if i := slices.Index([]byte(etag), '-'); i >= 0 {
		etag = etag[i:] // Only the part count of a multipart ETag is known when the upload begins.
	}
	k, e := SumOf(key, size), SumOf(etag)
	return [4]byte(k[:]), [4]byte(e[:])
}

// String encodes the stamp as the value of a header.
func (s *Stamp) String() string {
	version, high, origin := s.Version.Bytes(), s.High.Bytes(), s.Origin.ID.Bytes()
	b := slices.Concat([]byte{stampFormat}, version[:], s.Sum[:], high[:], origin[:], s.Origin.Fingerprint[:], s.KeySeal[:], s.ETagSeal[:])
	for _, id := range s.Path {
		b = binary.BigEndian.AppendUint64(b, id)
	}
	return base64.RawURLEncoding.EncodeToString(b)
}

// ParseStamp decodes a stamp. It returns nil for any other text.
func ParseStamp(text string) *Stamp {
	b, err := base64.RawURLEncoding.DecodeString(text)
	path := len(b) - stampFixed
	if err != nil || path < 8 || path > 8*MaxPath || path%8 != 0 || b[0] != stampFormat {
		return nil
	}
	b = b[1:]
	take := func(n int) []byte {
		field := b[:n]
		b = b[n:]
		return field
	}
	version := func() foci.Version { return foci.VersionFromBytes([16]byte(take(16))) }
	s := new(Stamp)
	s.Version, s.Sum, s.High = version(), Sum(take(8)), version()
	s.Origin.ID, s.Origin.Fingerprint = version(), Sum(take(8))
	s.KeySeal, s.ETagSeal = [4]byte(take(4)), [4]byte(take(4))
	for len(b) > 0 {
		s.Path = append(s.Path, binary.BigEndian.Uint64(take(8)))
	}
	return s
}

// StampName is the name of the user metadata that holds a stamp.
const StampName = "foci-mirror"

// StampOf returns the stamp in an object's metadata, or nil if the stamp belongs to another object. An empty etag is not
// compared.
func StampOf(text, key string, size int64, etag string) *Stamp {
	if s := ParseStamp(text); s != nil && s.Describes(key, size, etag) {
		return s
	}
	return nil
}

// md5ETag matches the ETags that derive from the content.
var md5ETag = regexp.MustCompile(`^[0-9a-f]{32}(-[0-9]+)?$`)

// ContentETag returns the ETag of an object with the given server-side encryption, or "" if the ETag is not a hash of the
// content.
func ContentETag(etag, encryption string) string {
	if encryption != "" && encryption != "AES256" || !md5ETag.MatchString(etag) {
		return ""
	}
	return etag
}

func (s *Stamp) hops() int {
	if s == nil {
		return 0
	}
	return len(s.Path)
}
