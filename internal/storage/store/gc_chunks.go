package store

import (
	"bytes"
	"math"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// ChunkScan finds a backend's old chunks with content. Once the index has all chunk rows, the scan does not read the
// log, and returns the chunks ordered by the ID of the object that uploaded them. It is not safe for concurrent use.
type ChunkScan struct {
	garbage *Garbage
	maxTime int64

	begun, done bool
	usesRows    bool    // usesRows reports that the index had all chunk rows when the scan began.
	cursor      []byte  // cursor is the position among the chunk rows.
	after       foci.ID // after is the position among the object rows, unless usesRows is set.
}

// OldChunks begins a scan for the chunks whose version time is at most maxTime, in Unix nanoseconds.
func (g *Garbage) OldChunks(maxTime int64) *ChunkScan {
	return &ChunkScan{garbage: g, maxTime: maxTime}
}

// Done reports whether the scan is complete.
func (s *ChunkScan) Done() bool { return s.done }

// Next scans a limited number of rows. The chunks have no payload, and may have no hash. Call [Garbage.IsCurrentChunk]
// before freeing a chunk.
//
// Kinds of errors: NotReady, Corrupt (damaged index), Closed.
func (s *ChunkScan) Next() (chunks []record.Record, err error) {
	g := s.garbage
	if err := g.reader.Enter(); err != nil {
		return nil, err
	}
	defer g.reader.Leave()
	if !s.begun {
		fill, _, err := g.reader.Index().Fill()
		if err != nil {
			return nil, err
		}
		s.begun, s.usesRows = true, fill.Done
	}
	if !s.usesRows {
		_, last := wholeRing[0].IDs()
		chunks, s.after, err = g.candidates(s.after, last, s.maxTime, math.MinInt64)
		s.done = s.after == last
		return chunks, err
	}
	chunks, s.cursor, err = g.reader.Index().Chunks(s.cursor, gcStep)
	s.done = s.cursor == nil
	return slices.DeleteFunc(chunks, func(r record.Record) bool { return r.Version.Time > s.maxTime }), err
}

// IsCurrentChunk reports whether a result of [ChunkScan.Next] is still the content of its chunk. It returns false after
// an error.
func (g *Garbage) IsCurrentChunk(chunk *record.Record) bool {
	if g.reader.Enter() != nil {
		return false
	}
	defer g.reader.Leave()
	s, found, err := g.reader.Index().Object(&chunk.ID)
	return err == nil && found && s.ReplicaState.Base == chunk.Version && s.ReplicaState.Size > 0
}

// LiveUploads reports for each upload whether the upload is known to be referenced, either by its object's current
// content or by one of the object's versions. It reads only the upload rows of the index, in order. A false result is
// inconclusive, so call [Garbage.ReferencesUpload] for that upload.
//
// Kinds of errors: NotReady, Corrupt (damaged index), Closed.
func (g *Garbage) LiveUploads(all []wire.Upload) ([]bool, error) {
	if err := g.reader.Enter(); err != nil {
		return nil, err
	}
	defer g.reader.Leave()
	listed, objects := make(map[wire.Upload]bool, len(all)), make([]foci.ID, len(all))
	for i := range all {
		listed[wire.Upload{Object: all[i].Object, Upload: all[i].Upload}], objects[i] = false, all[i].Object
	}
	slices.SortFunc(objects, func(a, b foci.ID) int { return bytes.Compare(a[:], b[:]) })
	err := g.reader.Index().Uploads(slices.Compact(objects), func(object *foci.ID, upload foci.UploadID) {
		key := wire.Upload{Object: *object, Upload: upload}
		if _, isWanted := listed[key]; isWanted {
			listed[key] = true
		}
	})
	live := make([]bool, len(all))
	for i := range all {
		live[i] = listed[wire.Upload{Object: all[i].Object, Upload: all[i].Upload}]
	}
	return live, err
}
