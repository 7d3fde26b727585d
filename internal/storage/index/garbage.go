package index

import (
	"bytes"
	"encoding/binary"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/record"
)

// These rows serve the periodic sweep of garbage collection. A chunk row and an upload row both begin with the ID of
// the large object. The sweep therefore reads the chunk rows of one backend and the upload rows of the other backends
// in the same order.

const uploadLen = len(foci.UploadID{})

// chunkKey returns the key of a chunk's row. ok is false if the record lacks the metadata of a chunk.
func chunkKey(b []byte, chunk *record.Record) (key []byte, ok bool) {
	var m record.ChunkMeta
	if codec.Unmarshal(chunk.Meta, &m) != nil {
		return nil, false
	}
	origin := foci.ObjectID(chunk.Name)
	b = append(append(append(b, rowChunk), origin[:keyLen]...), m.Upload[:]...)
	return binary.BigEndian.AppendUint32(b, m.Index), true
}

// SetChunk sets the row of a chunk with content.
func (r *Rows) SetChunk(chunk *record.Record) {
	if b, ok := chunkKey(r.memory, chunk); ok {
		r.put(len(b), appendName(appendVersion(binary.AppendUvarint(b, chunk.Size), chunk.Version), chunk.Name))
	}
}

// DeleteChunk deletes a chunk's row. The record needs only the chunk's name and metadata.
func (r *Rows) DeleteChunk(chunk *record.Record) {
	if b, ok := chunkKey(r.memory, chunk); ok {
		r.drop(b)
	}
}

// HasChunk reports whether a chunk has its row. The record needs only the chunk's name and metadata.
func (x *Index) HasChunk(chunk *record.Record) (bool, error) {
	key, ok := chunkKey(nil, chunk)
	if !ok {
		return false, nil
	}
	row, err := x.get(nil, key)
	return row != nil, err
}

func appendName(b []byte, n foci.Name) []byte {
	return codec.AppendString(codec.AppendString(b, n.Bucket), n.Key)
}

func readName(r *codec.Reader) foci.Name {
	return foci.Name{Bucket: r.String(foci.MaxBucketLen), Key: r.String(foci.MaxKeyLen)}
}

// Chunks returns the chunks of up to limit rows, ordered by the ID of the object that uploaded them. The records have
// no hash and no payload. Pass nil as the cursor to begin. next is the cursor for the following rows, or nil at the end.
func (x *Index) Chunks(cursor []byte, limit int) (chunks []record.Record, next []byte, err error) {
	if cursor == nil {
		cursor = []byte{rowChunk}
	}
	err = x.each(cursor, []byte{rowChunk + 1}, func(key, row []byte) (bool, error) {
		if len(chunks) == limit {
			next = bytes.Clone(key)
			return false, nil
		}
		chunk, err := parseChunk(key, row)
		chunks = append(chunks, chunk)
		return err == nil, err
	})
	return chunks, next, err
}

func parseChunk(key, row []byte) (chunk record.Record, err error) {
	r := codec.NewReader(row)
	chunk.Op, chunk.Size = record.OpChunk, r.Uvarint()
	chunk.Version, chunk.Name = readVersion(r), readName(r)
	if r.Bad() || len(key) != 1+keyLen+uploadLen+4 {
		return chunk, badRow("chunk")
	}
	m := record.ChunkMeta{Upload: foci.UploadID(key[1+keyLen:]), Index: binary.BigEndian.Uint32(key[1+keyLen+uploadLen:])}
	chunk.ID, chunk.Meta = foci.ChunkID(chunk.Name.Bucket, m.Upload, m.Index), m.Append(nil)
	return chunk, nil
}

func uploadsKey(b []byte, id *foci.ID, v foci.Version) []byte {
	vb := v.Bytes()
	return append(append(append(b, rowUploads), id[:keyLen]...), vb[:]...)
}

// SetUploads sets the row that lists the uploads of a live record.
func (r *Rows) SetUploads(id *foci.ID, v foci.Version, manifests record.ManifestList) {
	b := uploadsKey(r.memory, id, v)
	value := len(b)
	for i := range manifests {
		b = append(b, manifests[i].Upload[:]...)
	}
	r.put(value, b)
}

// DeleteUploads undoes [Rows.SetUploads].
func (r *Rows) DeleteUploads(id *foci.ID, v foci.Version) { r.drop(uploadsKey(r.memory, id, v)) }

// Uploads calls yield for each upload that the upload rows of the given objects list. The objects should be in ascending order.
func (x *Index) Uploads(objects []foci.ID, yield func(object *foci.ID, upload foci.UploadID)) error {
	rows, err := x.scan([]byte{rowUploads}, []byte{rowUploads + 1})
	if err != nil {
		return err
	}
	for i := 0; i < len(objects) && rows.err() == nil; i++ {
		prefix := append([]byte{rowUploads}, objects[i][:keyLen]...)
		for ok := rows.seek(prefix); ok && bytes.HasPrefix(rows.key, prefix); ok = rows.next() {
			for row := rows.row; len(row) >= uploadLen; row = row[uploadLen:] {
				yield(&objects[i], foci.UploadID(row))
			}
		}
	}
	return rows.close()
}

// HasTombstoneRow reports whether an object has a tombstone row, given its name and the operation of its base. The
// tombstone row stores the bucket's name. That row exists if garbage collection is allowed to destroy the tombstone and
// the object's name is too long for the object row.
func HasTombstoneRow(n foci.Name, op record.Op) bool {
	return (op == record.OpEmpty || op.IsTombstone() && !op.IsFenced()) && !fitsObjectRow(n)
}

func tombstoneKey(b []byte, id *foci.ID) []byte {
	return append(append(b, rowTombstone), id[:keyLen]...)
}

// SetTombstone sets an object's tombstone row.
func (r *Rows) SetTombstone(id *foci.ID, bucket string) {
	b := tombstoneKey(r.memory, id)
	r.put(len(b), append(b, bucket...))
}

// DeleteTombstone deletes an object's tombstone row.
func (r *Rows) DeleteTombstone(id *foci.ID) { r.drop(tombstoneKey(r.memory, id)) }

// NameTombstones sets the bucket of each record that has no bucket yet and whose object has a tombstone row. The
// records should be in ascending ID order.
func (x *Index) NameTombstones(all []record.Record) error {
	rows, err := x.scan([]byte{rowTombstone}, []byte{rowTombstone + 1})
	if err != nil {
		return err
	}
	var key []byte
	for i := 0; i < len(all) && rows.err() == nil; i++ {
		r := &all[i]
		key = tombstoneKey(key[:0], &r.ID)
		if r.Name.Bucket == "" && r.Op.IsTombstone() && rows.seek(key) && bytes.Equal(rows.key, key) {
			r.Name.Bucket = string(rows.row)
		}
	}
	return rows.close()
}
