package erasure

import (
	"fmt"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
)

// CheckMinSize validates the size above which a bucket stores objects as shards.
func CheckMinSize(size int64) error {
	if size >= record.MinCodable && size <= record.MinCoded {
		return nil
	}
	return &foci.Error{
		Kind: foci.Invalid, Msg: fmt.Sprintf("%d bytes is not a valid minimum size for erasure coding", size),
		Fix: fmt.Sprintf("give a size from %dKiB to %dKiB", record.MinCodable>>10, record.MinCoded>>10),
	}
}

// DefaultMinSize returns the default size above which a new coded bucket stores objects as shards. A wide code gets a
// lower threshold, because the full copies of small objects would cost more space than the code saves. A file system
// keeps the higher threshold, because it rewrites its small records too often.
func DefaultMinSize(c record.Code, isFileSystem bool) uint32 {
	if c.IsWide() && !isFileSystem {
		return record.MinCodable
	}
	return record.MinCoded
}

// Threshold returns the size above which the bucket stores records as shards. It does not apply to chunks.
func (s *Scheme) Threshold() uint32 {
	if s == nil || s.MinSize == 0 {
		return record.MinCoded
	}
	return s.MinSize
}

// WithMinSize returns the scheme with another [Scheme.Threshold]. Zero stands for [record.MinCoded]. Requests with an older epoch
// must become stale when the threshold changes.
func (s *Scheme) WithMinSize(size uint32) *Scheme {
	changed := *s
	changed.MinSize = size
	if size == record.MinCoded { // The default size is always encoded as 0.
		changed.MinSize = 0
	}
	return &changed
}

// Codes reports whether a record is large enough for the bucket to store the record as shards.
func (s *Scheme) Codes(e *record.Entry) bool { return s != nil && e.IsCodedAbove(s.Threshold()) }

// wantsCopies reports whether every group should hold a full copy of a record, although the bucket is coding. Shards of
// such a record remain from a time when the threshold was lower.
func (s *Scheme) wantsCopies(e *record.Entry) bool { return s.IsCoding() && !s.Codes(e) }
