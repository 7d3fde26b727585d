package foci

import (
	"cmp"
	"encoding/binary"
)

// Version defines a total order on the transactions of an object. Versions are compared by time and
// then by a random nonce, which makes each version unique. The zero Version is older than all others.
type Version struct {
	Time  int64  // nanoseconds since 1970, 0 ≤ Time < MaxTime
	Nonce uint64 // random, not 0 in a real version
}

// VersionLen is the length of a printed version.
const VersionLen = 26

// versionDigits is Crockford's base 32 in lower case. With this alphabet, printed versions sort in
// version order.
const versionDigits = "0123456789abcdefghjkmnpqrstvwxyz"

// Compare returns a negative number if v is older than w, zero if they are equal, and a positive
// number if v is newer.
func (v Version) Compare(w Version) int {
	if c := cmp.Compare(v.Time, w.Time); c != 0 {
		return c
	}
	return cmp.Compare(v.Nonce, w.Nonce)
}

// Less reports whether v is older than w.
func (v Version) Less(w Version) bool { return v.Compare(w) < 0 }

// Later returns the later of two versions.
func Later(v, w Version) Version {
	if v.Less(w) {
		return w
	}
	return v
}

// Next returns the smallest version above v. Use it to continue reading a log after v.
func (v Version) Next() Version {
	if v.Nonce++; v.Nonce == 0 {
		v.Time++
	}
	return v
}

// IsZero reports whether v is the zero Version.
func (v Version) IsZero() bool { return v == Version{} }

// Bytes returns the 16-byte big-endian encoding of v. The encodings sort in version order.
func (v Version) Bytes() [16]byte {
	var b [16]byte
	binary.BigEndian.PutUint64(b[:8], uint64(v.Time))
	binary.BigEndian.PutUint64(b[8:], v.Nonce)
	return b
}

// VersionFromBytes is the inverse of [Version.Bytes].
func VersionFromBytes(b [16]byte) Version {
	return Version{
		Time:  int64(binary.BigEndian.Uint64(b[:8])),
		Nonce: binary.BigEndian.Uint64(b[8:]),
	}
}

// String returns v as 26 characters. The strings sort in version order.
func (v Version) String() string {
	b := v.Bytes()
	hi, lo := binary.BigEndian.Uint64(b[:8]), binary.BigEndian.Uint64(b[8:])
	var out [VersionLen]byte
	for i := VersionLen - 1; i >= 0; i-- {
		out[i] = versionDigits[lo&31]
		lo = lo>>5 | hi<<59
		hi >>= 5
	}
	return string(out[:])
}

// ParseVersion parses the output of [Version.String].
func ParseVersion(s string) (Version, error) {
	if len(s) != VersionLen {
		return Version{}, Errorf(Invalid, "version %q: want %d characters", Clip(s), VersionLen)
	}
	var hi, lo uint64
	for i := range len(s) {
		d := versionDigit(s[i])
		if d < 0 || i == 0 && d > 7 {
			return Version{}, Errorf(Invalid, "version %q: bad character %q", s, s[i])
		}
		hi = hi<<5 | lo>>59
		lo = lo<<5 | uint64(d)
	}
	v := Version{Time: int64(hi), Nonce: lo}
	if v.Time < 0 || v.Time >= MaxTime {
		return Version{}, Errorf(Invalid, "version %q: time out of range", s)
	}
	return v, nil
}

func versionDigit(c byte) int {
	for i := range len(versionDigits) {
		if versionDigits[i] == c {
			return i
		}
	}
	return -1
}
