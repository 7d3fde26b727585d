package record

import "github.com/foci-store/foci"

// IsLossMarker reports whether the form stands for a record of which no intact copy was found.
func (f Form) IsLossMarker() bool { return f == FormLost || f == FormHeaderless }

// LossMarker returns the record in the form [FormLost]. It does not read the record's payload.
//
// A new replica stores a loss marker if no other replica can read the record. The loss marker has the record's version and hash, so
// the object keeps its state, and a read fails as it does for the damaged record. Without the loss marker, a quorum of new replicas
// would report the object as missing, or return its previous version. An intact copy replaces a loss marker.
func (c Record) LossMarker() Record { return c.lossMarker(FormLost) }

// HeaderlessLossMarker returns the record in the form [FormHeaderless]. If the record holds a version, versionID must be that version's ID.
//
// The loss marker of a versioned record has an empty lineage, and a version header that holds only that ID. The ID must
// be there because the index is rebuilt from the log. The other fields of that metadata are placeholders, so nothing
// may rely on them; see [Entry.IsHeaderless].
func (c Record) HeaderlessLossMarker(versionID foci.Version) Record {
	c.Meta, c.Encryption = nil, ""
	if c.Op.IsVersioned() {
		header := VersionHeader{ID: versionID}
		c.Meta = header.Append(new(Lineage).Append(nil))
	}
	return c.lossMarker(FormHeaderless)
}

func (c Record) lossMarker(f Form) Record {
	// The size of a manifest's content does not imply the length of the manifest, so the form has to keep that length.
	n := c.Full().Length
	return c.InForm(Shard{Form: f, Code: Code{uint8(n), uint8(n >> 8)}, Position: uint8(n >> 16)}, make([]byte, ShardSumSize))
}

// IsHeaderless reports whether the record is a loss marker whose metadata is lost. Treat such a record like one whose header is damaged.
func (e *Entry) IsHeaderless() bool { return e.Shard.Form == FormHeaderless }

// lostLength returns the length of the payload for which a loss marker stands.
func (s Shard) lostLength() uint32 {
	return uint32(s.Code.Data) | uint32(s.Code.Parity)<<8 | uint32(s.Position)<<16
}

// CanStoreLossMarker reports whether a replica can store the record, which must be a loss marker. Replicas need the name of every
// record, and the metadata of chunks and facts.
func (c *Record) CanStoreLossMarker() bool {
	if c.IsHeaderless() {
		return c.Name.Bucket != "" && c.Op != OpChunk && !c.Op.IsFact()
	}
	return !c.Op.IsTombstone() && !c.Op.IsAnnotation()
}

// Lost returns the error for a read that needs the lost part of a loss marker.
func (e *Entry) Lost() error {
	return &foci.Error{
		Kind: foci.Corrupt, Msg: "version " + e.Version.String() + " was damaged on every replica when this replica copied it",
		Fix: "restore the object from a backup, or overwrite or delete the object",
	}
}
