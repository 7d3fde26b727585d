package record

import "github.com/foci-store/foci"

// IsPlaceholder reports whether the form stands for a record of which no intact copy was found.
func (f Form) IsPlaceholder() bool { return f == FormLost || f == FormHeadless }

// Placeholder returns the record in the form [FormLost]. It does not read the record's payload.
//
// A new replica stores a placeholder if no other replica can read the record. The placeholder has the record's version and hash, so
// the object keeps its state, and a read fails as it does for the damaged record. Without the placeholder, a quorum of new replicas
// would report the object as missing, or return its previous version. An intact copy replaces a placeholder.
func (c Record) Placeholder() Record { return c.placeholder(FormLost) }

// HeadlessPlaceholder returns the record in the form [FormHeadless]. If the record holds a version, versionID must be that version's ID.
//
// The placeholder of a versioned record has an empty lineage and a header with only that ID, because the index is rebuilt from the log.
// The other fields of that metadata are not the record's, so nothing may rely on them; see [Entry.IsHeadless].
func (c Record) HeadlessPlaceholder(versionID foci.Version) Record {
	c.Meta, c.Encryption = nil, ""
	if c.Op.IsVersioned() {
		header := VersionHeader{ID: versionID}
		c.Meta = header.Append(new(Lineage).Append(nil))
	}
	return c.placeholder(FormHeadless)
}

func (c Record) placeholder(f Form) Record {
	// The size of a manifest's content does not imply the length of the manifest, so the form has to keep that length.
	n := c.Full().Length
	return c.InForm(Shard{Form: f, Code: Code{uint8(n), uint8(n >> 8)}, Position: uint8(n >> 16)}, make([]byte, ShardSumSize))
}

// IsHeadless reports whether the record is a placeholder whose metadata is lost. Treat such a record like one whose head is damaged.
func (e *Entry) IsHeadless() bool { return e.Shard.Form == FormHeadless }

// lostLength returns the length of the payload for which a placeholder stands.
func (s Shard) lostLength() uint32 {
	return uint32(s.Code.Data) | uint32(s.Code.Parity)<<8 | uint32(s.Position)<<16
}

// CanStorePlaceholder reports whether a replica can store the record, which must be a placeholder. Replicas need the name of every
// record, and the metadata of chunks and facts.
func (c *Record) CanStorePlaceholder() bool {
	if c.IsHeadless() {
		return c.Name.Bucket != "" && c.Op != OpChunk && !c.Op.IsFact()
	}
	return !c.Op.IsTombstone() && !c.Op.IsAnnotation()
}

// Lost returns the error for a read that needs the lost part of a placeholder.
func (e *Entry) Lost() error {
	return &foci.Error{
		Kind: foci.Corrupt, Msg: "version " + e.Version.String() + " was damaged on every replica when this replica copied it",
		Fix: "restore the object from a backup, or overwrite or delete the object",
	}
}
