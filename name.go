package foci

import (
	"strings"
	"unicode/utf8"
)

// Name identifies an object by its bucket and key.
type Name struct {
	Bucket string
	Key    string
}

// String returns the name as bucket/key, the format that [ParseName] accepts.
func (n Name) String() string { return n.Bucket + "/" + n.Key }

// ParseName splits s at its first slash into bucket and key, and validates them. The key may contain
// slashes; "." and ".." have no special meaning.
func ParseName(s string) (Name, error) {
	bucket, key, ok := strings.Cut(s, "/")
	if !ok {
		return Name{}, Errorf(Invalid, "key %q: want bucket/key", Clip(s))
	}
	n := Name{Bucket: bucket, Key: key}
	return n, n.Validate()
}

// Validate returns an error of kind [Invalid] if the name breaks a rule of
// [ValidateBucket] or [ValidateKey].
func (n Name) Validate() error {
	if err := ValidateBucket(n.Bucket); err != nil {
		return err
	}
	return ValidateKey(n.Key)
}

// ValidateBucket checks a bucket's name against S3's rules. The name must consist of 3 to 63
// characters from a-z, 0-9, '-' and '.', and must begin and end with a letter or digit. It must not
// contain two dots in a row or look like an IPv4 address.
func ValidateBucket(b string) error {
	if b == "" {
		return Errorf(Invalid, "the bucket is missing: want bucket/key")
	}
	if len(b) < MinBucketLen || len(b) > MaxBucketLen {
		return Errorf(Invalid, "bucket %q: %d bytes long, want %d to %d", Clip(b), len(b), MinBucketLen, MaxBucketLen)
	}
	if strings.HasSuffix(b, ":") {
		return Errorf(Invalid, "unsupported scheme %s//: want bucket/key or foci://bucket/key", Clip(b))
	}
	digitsAndDots := true
	for i := range len(b) {
		c := b[i]
		alnum := 'a' <= c && c <= 'z' || '0' <= c && c <= '9'
		edge := i == 0 || i == len(b)-1
		switch {
		case !alnum && c != '-' && c != '.':
			return Errorf(Invalid, "bucket %q: only a-z, 0-9, '-' and '.' are allowed", Clip(b))
		case !alnum && edge:
			return Errorf(Invalid, "bucket %q: must begin and end with a letter or a digit", Clip(b))
		case c == '.' && b[i-1] == '.':
			return Errorf(Invalid, "bucket %q: must not contain two dots in a row", Clip(b))
		}
		if c != '.' && (c < '0' || c > '9') {
			digitsAndDots = false
		}
	}
	if digitsAndDots && strings.Count(b, ".") == 3 {
		return Errorf(Invalid, "bucket %q: must not look like an IPv4 address", Clip(b))
	}
	return nil
}

// ValidateKey checks that a key consists of 1 to [MaxKeyLen] bytes of UTF-8 without NUL.
func ValidateKey(k string) error {
	switch {
	case k == "":
		return Errorf(Invalid, "key is empty, want 1 to %d bytes", MaxKeyLen)
	case len(k) > MaxKeyLen:
		return Errorf(Invalid, "key %q: %d bytes long, want at most %d", Clip(k), len(k), MaxKeyLen)
	case !utf8.ValidString(k):
		return Errorf(Invalid, "key %q: not valid UTF-8", Clip(k))
	case strings.IndexByte(k, 0) >= 0:
		return Errorf(Invalid, "key %q: contains NUL", Clip(k))
	}
	return nil
}

// Clip truncates an untrusted string to 80 bytes for use in an error message.
func Clip(s string) string {
	const maxBytes = 80
	if len(s) <= maxBytes {
		return s
	}
	return s[:maxBytes] + "…"
}
