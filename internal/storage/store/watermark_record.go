package store

import (
	"encoding/binary"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/storage/segment"
)

func watermarkRecord(from, to uint64, v foci.Version) *segment.Record {
	r := &segment.Record{Kind: segment.Watermark}
	r.Version = v
	binary.BigEndian.PutUint64(r.ID[:8], from)
	binary.BigEndian.PutUint64(r.ID[8:16], to)
	return r
}

// watermarkOf decodes the result of [watermarkRecord].
func watermarkOf(r *segment.Record) (from, to uint64, v foci.Version) {
	return binary.BigEndian.Uint64(r.ID[:8]), binary.BigEndian.Uint64(r.ID[8:16]), r.Version
}

// maxRecordBytes is the size of the largest record.
const maxRecordBytes = segment.MaxHead + foci.MaxPayload
