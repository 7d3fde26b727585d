package index

import (
	"bytes"
	"encoding/binary"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/storage/segment"
)

// The detail rows are the header, chunk, upload and tombstone rows, and the summary of the version set in a listing
// row. An index maintains them starting with the commit that sets its [Fill]. Package
// backfill adds the detail rows of older records.

// metaFill is the key of the row that holds the [Fill].
var metaFill = []byte{rowMeta, 'r'}

// Fill is the progress of adding the detail rows of older records.
type Fill struct {
	Last uint64      // Last is the newest segment that may have records without detail rows, or 0 if that is not known yet.
	Next segment.Pos // Next is the position of the next record to stage.
	Done bool        // Done reports that only upload rows can be missing.
}

// Fill returns the progress of the backfill. found is false if the index has never had detail rows.
func (x *Index) Fill() (f Fill, found bool, err error) {
	row, err := x.get(nil, metaFill)
	if err != nil || row == nil {
		return f, false, err
	}
	f, err = parseFill(row)
	return f, err == nil, err
}

func parseFill(row []byte) (Fill, error) {
	r := codec.NewReader(row)
	f := Fill{Last: r.U64(), Next: segment.Pos{Segment: r.U64(), Offset: r.U32()}, Done: r.Bool()}
	if r.Bad() {
		return Fill{}, badRow("backfill")
	}
	return f, nil
}

// SetFill stores the progress of the backfill.
func (r *Rows) SetFill(f Fill) {
	b := append(r.memory, metaFill...)
	row := codec.AppendU64(codec.AppendU64(b, f.Last), f.Next.Segment)
	r.put(len(b), codec.AppendBool(codec.AppendU32(row, f.Next.Offset), f.Done))
}

// EnableDetails makes [Index.HasDetails] true. Call it only after a [Fill] has been committed. Otherwise a crash could
// leave detail rows that the replay does not maintain.
func (x *Index) EnableDetails() { x.details.Store(true) }

// HasDetails reports whether commits must maintain the detail rows.
func (x *Index) HasDetails() bool { return x.details.Load() }

// Staged is a record that waits for its detail rows. The index may have dropped or moved the record since. Staged rows
// are ordered by ID, so that one sequential pass can compare them with the object rows.
type Staged struct {
	// Record has a payload only if the payload is a manifest. If a manifest's payload is missing, its metadata may be
	// missing too.
	segment.Record
	Loc segment.Loc
}

// LacksManifest reports whether the record must be read from the log.
func (s *Staged) LacksManifest() bool { return s.Manifest && s.Shard.IsFull() && len(s.Payload) == 0 }

func stagedKey(b []byte, s *Staged) []byte {
	b = append(append(b, rowStaged), s.ID[:keyLen]...)
	return binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint64(b, s.Loc.Segment), s.Loc.Offset)
}

// Stage adds a staged row.
func (r *Rows) Stage(s *Staged) {
	b := stagedKey(r.memory, s)
	row := appendName(appendVersion(binary.AppendUvarint(b, uint64(s.Loc.HeaderLen)), s.Version), s.Name)
	r.put(len(b), codec.AppendBytes(appendHeader(row, &s.Record, true), s.Payload))
}

// Unstage deletes a staged row.
func (r *Rows) Unstage(s *Staged) { r.drop(stagedKey(r.memory, s)) }

// StagedRows calls yield for the staged rows that follow the given row, until yield returns false. A nil row selects
// all rows. The caller may retain the rows.
func (x *Index) StagedRows(after *Staged, yield func(*Staged) bool) error {
	lower := []byte{rowStaged}
	if after != nil {
		lower = append(stagedKey(nil, after), 0)
	}
	return x.each(lower, []byte{rowStaged + 1}, func(key, row []byte) (bool, error) {
		s, err := parseStaged(key, row)
		return err == nil && yield(s), err
	})
}

func parseStaged(key, row []byte) (*Staged, error) {
	s, r := new(Staged), codec.NewReader(row)
	s.Kind, s.Loc.HeaderLen = segment.Object, uint32(r.Uvarint())
	s.Version, s.Name = readVersion(r), readName(r)
	readHeader(r, &s.Record)
	s.Payload = bytes.Clone(r.Bytes(record.MaxManifestList))
	if r.Bad() || len(key) != 1+keyLen+8+4 {
		return nil, badRow("staged")
	}
	s.Loc.Segment, s.Loc.Offset = binary.BigEndian.Uint64(key[1+keyLen:]), binary.BigEndian.Uint32(key[1+keyLen+8:])
	s.Loc.Length, s.ID = s.Length, foci.ObjectID(s.Name)
	var m record.ChunkMeta
	if s.Op == record.OpChunk && codec.Unmarshal(s.Meta, &m) == nil {
		s.ID = foci.ChunkID(s.Name.Bucket, m.Upload, m.Index)
	}
	copy(s.ID[:], key[1:1+keyLen]) // Take the ID prefix from the key, so that the row is found even if the ID is not derived from the name.
	return s, nil
}
