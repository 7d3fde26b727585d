package layout

import (
	"cmp"
	"fmt"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/rights"
)

// Compression says which new writes to a bucket are compressed. The values are part of the stored layout.
type Compression string

// The states of a bucket's compression. A bucket returns to NeverCompressed only when it is removed, because until then
// the bucket may hold compressed records.
const (
	NeverCompressed Compression = ""
	CompressNothing Compression = "off"
	CompressPlain   Compression = "on"  // Encrypted writes are not compressed.
	CompressAll     Compression = "all" // Encrypted writes are compressed too, unless they use a customer's key.
)

// Compresses reports whether a new write is compressed.
func (c Compression) Compresses(isEncrypted bool) bool {
	return c == CompressAll || c == CompressPlain && !isEncrypted
}

// IsOn reports whether any new writes are compressed.
func (c Compression) IsOn() bool { return c.Compresses(false) }

// Check fails with Invalid unless c is one of the states.
func (c Compression) Check() error {
	if c == NeverCompressed || c == CompressNothing || c.IsOn() {
		return nil
	}
	return c.UnknownError()
}

// UnknownError returns the error for a setting that names no state.
func (c Compression) UnknownError() error {
	return &foci.Error{Kind: foci.Invalid, Msg: fmt.Sprintf("unknown compression setting %.40q", string(c)), Fix: "use on, off or all"}
}

// changedTo returns the state that results from a requested setting. An empty request changes nothing.
func (c Compression) changedTo(requested Compression) Compression {
	if requested == NeverCompressed || requested == CompressNothing && c == NeverCompressed {
		return c
	}
	return requested
}

// CompressionFor returns the state in which a new bucket starts. An empty request stands for [Catalog.DefaultCompression].
func (cat *Catalog) CompressionFor(requested Compression) Compression {
	return NeverCompressed.changedTo(cmp.Or(requested, cat.DefaultCompression))
}

// SetDefaultCompression returns a layout with another default for new buckets, and for the buckets without settings. Every request with an older epoch becomes
// stale, so that all S3 gateways learn of the change.
func (ed BucketEditor) SetDefaultCompression(requested Compression) (*Layout, error) {
	if err := requested.Check(); err != nil {
		return nil, err
	}
	next := newDraft(ed.base)
	next.DefaultCompression = ed.base.CompressionFor(requested)
	if next.DefaultCompression != ed.base.DefaultCompression {
		next.switchSettings()
	}
	return next.validated()
}

// checkCompression validates the current and the pending compression of a bucket.
func (v *validator) checkCompression(name string, b *Bucket) error {
	state := b.Compression
	if b.Creating != nil { // If the bucket is being created, checkSettings rejects b.Compression.
		state = b.Creating.Compression
	}
	switch {
	case state == NeverCompressed:
		return nil
	case rights.IsReserved(name) || b.DefinedExport() != nil:
		return foci.Errorf(foci.Invalid, "bucket %s: compression is not available for reserved buckets or exports", name)
	case state.Check() != nil:
		return foci.Errorf(foci.Invalid, "bucket %s: %w", name, state.UnknownError())
	}
	return nil
}

func (v *validator) checkDefaultCompression() error {
	if c := v.DefaultCompression; c != NeverCompressed && !c.IsOn() {
		return foci.Errorf(foci.Invalid, "default_compression %.40q: want on or all", string(c))
	}
	return nil
}
