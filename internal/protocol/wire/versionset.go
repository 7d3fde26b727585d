package wire

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/record"
)

// MaxVersionRows is the maximum number of rows in one response to VersionSet. A response also ends
// once its metadata exceeds [MaxListedMeta].
const MaxVersionRows = 1024

// VersionSet asks a replica for the version set of an object, newest first.
type VersionSet struct {
	Target
	ID     foci.ID
	Before foci.Version // Before selects the version IDs below its value. Zero selects all IDs.
	Only   foci.Version // Only, if not zero, selects just this ID.
	Limit  uint32       // 0 or more than MaxVersionRows means MaxVersionRows
	Scope
	// Inserts makes the replica respond only if no destroyed erasure can return. It is omitted when false.
	Inserts bool
	// SkipsEmpty lets a replica respond with no rows if all its rows are erased. A merged page may then list erased versions as
	// live, but still omits no live version. It is omitted when false.
	SkipsEmpty bool
}

// Append appends the binary encoding to b.
func (v *VersionSet) Append(b []byte) []byte {
	b = codec.AppendVersion(append(v.append(b), v.ID[:]...), v.Before)
	b = v.appendScope(codec.AppendU32(codec.AppendVersion(b, v.Only), v.Limit))
	if v.Inserts || v.SkipsEmpty {
		b = codec.AppendBool(b, v.Inserts)
	}
	if v.SkipsEmpty {
		b = codec.AppendBool(b, true)
	}
	return b
}

// Decode reads the encoding that Append writes.
func (v *VersionSet) Decode(r *codec.Reader) {
	v.decode(r)
	r.Fixed(v.ID[:])
	v.Before, v.Only, v.Limit = r.Version(), r.Version(), r.U32()
	if v.Limit == 0 || v.Limit > MaxVersionRows {
		v.Limit = MaxVersionRows
	}
	v.decodeScope(r)
	v.Inserts = readOptional(r)
	v.SkipsEmpty = readOptional(r)
}

// About returns the ID of the object.
func (v *VersionSet) About() foci.ID { return v.ID }

func (v *VersionSet) needs() Need { return v.reads(v.ID) }

// VersionRow is one replica's state of one version ID.
type VersionRow struct {
	ID     foci.Version
	Erased bool
	At     foci.Version // the record that holds the version; zero if Erased
	// Present reports that the replica has the record that the At field names. Entry and Meta then describe that
	// record, and Meta is its complete metadata.
	Present bool
	Entry   record.Entry
	Meta    []byte
}

// VersionSetReply is the response to VersionSet.
type VersionSetReply struct {
	Epoch foci.Epoch
	Floor foci.Version // all versions up to this ID are erased, and have no rows
	Rows  []VersionRow // in descending order of ID
	More  bool         // there are rows after the last one
}

// Append appends the binary encoding to b.
func (v *VersionSetReply) Append(b []byte) []byte {
	b = codec.AppendVersion(codec.AppendU64(b, uint64(v.Epoch)), v.Floor)
	b = codec.AppendU32(codec.AppendBool(b, v.More), uint32(len(v.Rows)))
	for i := range v.Rows {
		row := &v.Rows[i]
		b = codec.AppendVersion(codec.AppendBool(codec.AppendVersion(b, row.ID), row.Erased), row.At)
		if b = codec.AppendBool(b, row.Present); row.Present {
			b = codec.AppendBytes(row.Entry.Append(b), row.Meta)
		}
	}
	return b
}

// Decode reads the encoding that Append writes.
func (v *VersionSetReply) Decode(r *codec.Reader) {
	v.Epoch, v.Floor, v.More = foci.Epoch(r.U64()), r.Version(), r.Bool()
	v.Rows = make([]VersionRow, r.Count(MaxVersionRows, 16+1+16+1))
	for i := range v.Rows {
		row := &v.Rows[i]
		row.ID, row.Erased, row.At = r.Version(), r.Bool(), r.Version()
		if row.Present = r.Bool(); row.Present {
			row.Entry.Decode(r)
			row.Meta = r.Bytes(foci.MaxMetaLen)
		}
		if i > 0 && !row.ID.Less(v.Rows[i-1].ID) || row.Present && row.Entry.Version != row.At {
			r.Fail()
		}
	}
	if v.More && len(v.Rows) == 0 {
		r.Fail()
	}
}
