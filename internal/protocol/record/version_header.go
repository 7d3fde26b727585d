package record

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/codec"
)

// Versioning says whether the writes to a bucket keep the versions that they replace.
type Versioning uint8

// The versioning states of a bucket. As in S3, a bucket never returns to VersioningOff.
const (
	VersioningOff       Versioning = iota
	VersioningEnabled              // every put and remove adds a version
	VersioningSuspended            // a put or remove replaces the null version and keeps the others
)

// VersionHeader describes the version that a record holds, and links the record to its
// predecessor. It follows the [Lineage] in the metadata of every record for which
// [Op.IsVersioned] is true.
//
// A version keeps its ID for life, but may be stored in several records one after the other: when
// it is appended to, gets new metadata, or becomes current again.
type VersionHeader struct {
	// ID identifies the version. It is the ballot under which the version was created. It is zero
	// if the object has no version.
	ID foci.Version
	// Written is the ballot under which the content last changed. It differs from ID after an append.
	Written foci.Version
	// Null reports that the version was written while versioning was not enabled.
	Null bool
	// NullID is the ID of the object's null version, or zero. That version may have been erased.
	NullID foci.Version
	// Older reports that the object may have other versions. If Older is false, it certainly has none.
	Older bool
	// Imported reports that the record was stored directly as a noncurrent version.
	Imported bool

	// Prev is the record that was current when this change was proposed, and PrevID is the version that Prev holds. A
	// quorum had already stored that record, so both fields are reliable even if this record never takes effect.
	Prev, PrevID foci.Version
	// Erased is an erasure that had taken effect when this change was proposed.
	Erased Erasure
	// Replaces names a version to erase: either the null version that this change replaces, or a noncurrent version
	// that expires. That version is erased only if the change takes effect.
	Replaces Erasure
}

// IsExpiry reports whether the record stores the current version again in order to erase a noncurrent version.
func (h *VersionHeader) IsExpiry() bool { return h.ID == h.PrevID && !h.Replaces.ID.IsZero() }

// VersionHeaderSize is the length of an encoded VersionHeader.
const VersionHeaderSize = 1 + 5*16 + 2*erasureSize

// The flags in the first byte of a VersionHeader.
const (
	headerNull = 1 << iota
	headerOlder
	headerImported
	headerKnown = headerNull | headerOlder | headerImported
)

// Append appends the binary encoding to b.
func (h *VersionHeader) Append(b []byte) []byte {
	var flags byte
	if h.Null {
		flags |= headerNull
	}
	if h.Older {
		flags |= headerOlder
	}
	if h.Imported {
		flags |= headerImported
	}
	b = append(b, flags)
	for _, v := range [...]foci.Version{h.ID, h.Written, h.NullID, h.Prev, h.PrevID} {
		b = codec.AppendVersion(b, v)
	}
	return h.Replaces.Append(h.Erased.Append(b))
}

// Decode reads the encoding that Append writes.
func (h *VersionHeader) Decode(r *codec.Reader) {
	flags := r.U8()
	if flags&^headerKnown != 0 {
		r.Fail()
	}
	h.Null, h.Older, h.Imported = flags&headerNull != 0, flags&headerOlder != 0, flags&headerImported != 0
	h.ID, h.Written, h.NullID, h.Prev, h.PrevID = r.Version(), r.Version(), r.Version(), r.Version(), r.Version()
	h.Erased.Decode(r)
	h.Replaces.Decode(r)
}

// VersionHeaderOf decodes the header in the metadata of a versioned record. The metadata may end
// after the header, like the result of [Standing].
func VersionHeaderOf(meta []byte) (h VersionHeader, err error) {
	meta = meta[min(len(meta), lineageSize(meta)):]
	err = codec.Unmarshal(meta[:min(len(meta), VersionHeaderSize)], &h)
	return h, err
}

// RevisionOf returns the ballot that first stored the content and metadata of a compare-and-set
// record with version v. A record and its confirmations have the same revision.
func RevisionOf(v foci.Version, meta []byte) (foci.Version, error) {
	l, err := LineageOf(meta)
	if err != nil || l.Of.Newest.IsZero() {
		return v, err
	}
	return l.Of.Newest, nil
}

// checkVersionHeader validates the header of a versioned record.
func (c *Record) checkVersionHeader() error {
	if !c.Op.IsVersioned() {
		return nil
	}
	h, err := VersionHeaderOf(c.Meta)
	switch {
	case err != nil, h.ID.IsZero() == c.Op.HoldsVersion(), h.Prev.IsZero() && !h.PrevID.IsZero():
		return foci.Errorf(foci.Invalid, "record %v of %v: a %v has an invalid version header", c.Version, c.Name, c.Op)
	case c.Version.Less(h.ID), !h.Prev.Less(c.Version), h.Prev.Less(h.PrevID), !h.Erased.ID.Less(c.Version), !h.Replaces.ID.Less(c.Version):
		return foci.Errorf(foci.Invalid, "record %v of %v: its version header refers to a newer record", c.Version, c.Name)
	}
	return nil
}
