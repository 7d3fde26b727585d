package layout

import (
	"bytes"
	"compress/flate"
	"encoding/json"
	"fmt"
	"io"

	"github.com/foci-store/foci"
)

// No process can send or parse more than [MaxSize] bytes, and a layout without room could not replace a failed disk.
// Two rules keep room for changes of the hardware:
//
//  1. The buckets stop growing well below MaxSize; see [Snapshot.CheckRoom].
//  2. A migrated layout may be full already. Such a layout is encoded with compressed buckets.
const (
	// newBucketsBelow is the size at which a layout stops accepting new buckets.
	newBucketsBelow = 12 << 20
	// newSettingsBelow is the layout size at which existing entries stop growing. It exceeds newBucketsBelow, so that existing
	// buckets can still change their settings while new buckets are refused.
	newSettingsBelow = 13 << 20
	// packFrom is the layout size at which compression starts. It leaves room for the other fields of a message.
	packFrom = MaxSize - 64<<10
	// maxUnpacked limits the JSON that compressed buckets may expand to.
	maxUnpacked = 2 * MaxSize
)

// CheckRoom fails with TooLarge if the next layout adds or enlarges the entry of a bucket, and the remaining room is
// reserved for hardware changes.
func (s *Snapshot) CheckRoom(next *Layout, bucket string) error {
	old, isListed := s.Buckets[bucket]
	entry, willBeListed := next.Buckets[bucket]
	limit := newBucketsBelow
	if isListed {
		limit = newSettingsBelow
	}
	if !willBeListed || isListed && jsonSize(entry) <= jsonSize(old) || s.size() < limit {
		return nil
	}
	return refuse(foci.TooLarge, "bucket "+foci.Clip(bucket),
		fmt.Sprintf("the cluster has no room for further bucket settings: its layout has reached %d MiB, and the rest is reserved for nodes and disks", limit>>20),
		"remove buckets that have settings such as versioning, a quota or an erasure code")
}

// jsonSize returns the encoded size of a valid layout or of one of its parts.
func jsonSize(v any) int {
	b, _ := json.Marshal(v) // A valid layout can always be encoded.
	return len(b)
}

// size returns the bytes of JSON without indentation and compression.
func (s *Snapshot) size() int {
	e, _ := s.compact() // The size is also set if the layout is too large.
	return e.size
}

// MarshalJSON is like [Layout.Marshal], but never indents. Its receiver makes package json use it for values and pointers.
func (l Layout) MarshalJSON() ([]byte, error) {
	e, err := l.encode()
	return e.text, err
}

// encoding is a layout as JSON without indentation.
type encoding struct {
	text []byte
	size int // size is the length that text would have without compression.
}

func (l *Layout) encode() (encoding, error) {
	b, err := json.Marshal(newStored(l))
	e := encoding{size: len(b)}
	if err == nil && len(b) >= packFrom && len(b) < maxUnpacked {
		b, err = l.marshalPacked()
	}
	if err != nil {
		return e, foci.Errorf(foci.Internal, "encoding the layout: %w", err)
	}
	if len(b) >= MaxSize {
		return e, refuse(foci.TooLarge, "", fmt.Sprintf("the layout takes %d bytes, want at most %d", len(b), MaxSize),
			"remove buckets that have settings")
	}
	e.text = append(b, '\n')
	return e, nil
}

func (l *Layout) marshalPacked() ([]byte, error) {
	var packed bytes.Buffer
	w, err := flate.NewWriter(&packed, flate.BestSpeed)
	if err != nil {
		return nil, err
	}
	if err := json.NewEncoder(w).Encode(l.Buckets); err != nil {
		return nil, err
	}
	if err := w.Close(); err != nil {
		return nil, err
	}
	s := newStored(l)
	s.Buckets, s.PackedBuckets = nil, packed.Bytes()
	return json.Marshal(s)
}

// unpack decodes the compressed buckets, if the file has any.
func (f *file) unpack() error {
	if f.PackedBuckets == nil {
		return nil
	}
	if f.Buckets != nil {
		return foci.Errorf(foci.Invalid, "packed_buckets and buckets cannot both be set")
	}
	text, err := io.ReadAll(io.LimitReader(flate.NewReader(bytes.NewReader(f.PackedBuckets)), maxUnpacked+1))
	if err != nil {
		return err
	}
	if len(text) > maxUnpacked {
		return foci.Errorf(foci.TooLarge, "more than %d bytes", maxUnpacked)
	}
	return json.Unmarshal(text, &f.Buckets)
}
