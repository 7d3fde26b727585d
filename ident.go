package foci

import (
	"encoding/hex"
	"io"
	"strings"
)

// Group identifies a replica group: a ring of backends that together hold one replica of every
// object in the group's buckets. Groups are numbered from 1.
type Group uint32

// Table identifies a route table, which stands for one network. Addresses in the same table can
// reach each other.
type Table uint32

// Epoch is the version number of a cluster layout. Zero means no layout.
type Epoch uint64

// Incarnation identifies one run of a node. It increases with every restart.
type Incarnation uint64

// NodeID identifies a server process across restarts and changes of address.
type NodeID [16]byte

// BackendID identifies one directory on one disk of a node.
type BackendID [16]byte

// Birth is a disk generation: it identifies the directory that holds a backend. If the directory is
// recreated, the backend keeps its ID but gets a new Birth.
type Birth [16]byte

// IsZero reports whether n is the zero ID, which identifies no node.
func (n NodeID) IsZero() bool { return n == NodeID{} }

// IsZero reports whether b is the zero ID, which identifies no backend.
func (b BackendID) IsZero() bool { return b == BackendID{} }

// IsZero reports whether the disk generation is unknown.
func (b Birth) IsZero() bool { return b == Birth{} }

// String returns the standard text form of the UUID.
func (n NodeID) String() string { return uuidString(n) }

// String returns the standard text form of the UUID.
func (b BackendID) String() string { return uuidString(b) }

// String returns the standard text form of the UUID.
func (b Birth) String() string { return uuidString(b) }

// Short returns the first eight hexadecimal digits of the UUID, for display.
func (n NodeID) Short() string { return hex.EncodeToString(n[:4]) }

// Short returns the first eight hexadecimal digits of the UUID, for display.
func (b BackendID) Short() string { return hex.EncodeToString(b[:4]) }

// MarshalText encodes the ID in the standard text form of a UUID.
func (n NodeID) MarshalText() ([]byte, error) { return []byte(n.String()), nil }

// MarshalText encodes the ID in the standard text form of a UUID.
func (b BackendID) MarshalText() ([]byte, error) { return []byte(b.String()), nil }

// MarshalText encodes the disk generation in the standard text form of a UUID.
func (b Birth) MarshalText() ([]byte, error) { return []byte(b.String()), nil }

// UnmarshalText parses the standard text form of a UUID.
func (n *NodeID) UnmarshalText(t []byte) error { return parseUUID((*[16]byte)(n), t) }

// UnmarshalText parses the standard text form of a UUID.
func (b *BackendID) UnmarshalText(t []byte) error { return parseUUID((*[16]byte)(b), t) }

// UnmarshalText parses the standard text form of a UUID.
func (b *Birth) UnmarshalText(t []byte) error { return parseUUID((*[16]byte)(b), t) }

// NewUUID returns a random version 4 UUID for a [NodeID], [BackendID] or [Birth]. Production code
// passes crypto/rand.Reader. NewUUID fails only if reading from random fails.
func NewUUID(random io.Reader) ([16]byte, error) {
	var u [16]byte
	if _, err := io.ReadFull(random, u[:]); err != nil {
		return u, Errorf(Internal, "generating an identity: %w", err)
	}
	u[6] = u[6]&0x0f | 0x40
	u[8] = u[8]&0x3f | 0x80
	return u, nil
}

func uuidString(u [16]byte) string {
	h := hex.EncodeToString(u[:])
	return strings.Join([]string{h[:8], h[8:12], h[12:16], h[16:20], h[20:]}, "-")
}

func parseUUID(dst *[16]byte, text []byte) error {
	s := string(text)
	if len(s) != 36 || s[8] != '-' || s[13] != '-' || s[18] != '-' || s[23] != '-' {
		return Errorf(Invalid, "%q is not a UUID", Clip(s))
	}
	b, err := hex.DecodeString(strings.ReplaceAll(s, "-", ""))
	if err != nil || len(b) != len(dst) {
		return Errorf(Invalid, "%q is not a UUID", Clip(s))
	}
	copy(dst[:], b)
	return nil
}
