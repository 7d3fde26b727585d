package store

import (
	"cmp"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/storage/index"
)

// gcStep is the maximum number of rows that one call of GCCandidates scans.
const gcStep = 16 << 10

// GCCandidates returns the heads of garbage collection candidates: non-empty chunks, and tombstones
// that are their object's only record. maxChunkTime and maxTombstoneTime are the latest version
// time to include for each kind, in Unix nanoseconds. Unreadable records are skipped.
//
// One call scans a limited number of rows in (startID, endID]. To continue, pass nextID as the
// startID of another call. The scan is complete when nextID equals endID.
//
// Kinds of errors: NotReady, Corrupt (damaged index), Closed.
func (g *Garbage) GCCandidates(startID, endID foci.ID, maxChunkTime, maxTombstoneTime int64) (found []record.Record, nextID foci.ID, err error) {
	if err := g.reader.enterUse(); err != nil {
		return nil, nextID, err
	}
	defer g.reader.leaveUse()
	var places []index.Placed
	var ids []foci.ID
	nextID, rows := endID, 0
	err = g.reader.index.Objects(startID, endID, func(id foci.ID, s *index.Summary) bool {
		e := &s.Entry
		chunk := s.Sole && e.Op == record.OpChunk && e.Size > 0 && e.Version.Time <= maxChunkTime
		if id != startID && (chunk || onlyTombstone(s) && e.Version.Time <= maxTombstoneTime) {
			places, ids = append(places, s.Placed), append(ids, id)
		}
		if rows++; rows == gcStep {
			nextID = id
		}
		return rows < gcStep
	})
	for i := range places {
		if h, err := g.reader.recordHead(&ids[i], places[i].Loc); err == nil {
			found = append(found, *h)
		}
	}
	return found, nextID, err
}

// ReferencesUpload reports whether a retained record of an object references an upload. Records that
// compaction may drop are ignored; see [compaction.Retention].
//
// Kinds of errors: NotReady, Corrupt, Closed.
func (g *Garbage) ReferencesUpload(id foci.ID, upload foci.UploadID) (referenced bool, err error) {
	if err := g.reader.enterUse(); err != nil {
		return false, err
	}
	defer g.reader.leaveUse()
	err = retryIfMoved(func() error {
		heads, err := g.manifestHeads(&id)
		for i := 0; i < len(heads) && err == nil && !referenced; i++ {
			referenced, err = g.headReferences(&id, &heads[i], upload)
		}
		return err
	})
	return referenced, err
}

// manifestHeads returns the locations of an object's retained transactions whose content is in chunks.
func (g *Garbage) manifestHeads(id *foci.ID) (heads []index.Placed, err error) {
	s, ok, err := g.reader.index.Object(id)
	if err != nil || !ok {
		return nil, err
	}
	cutoff, err := g.history.cutoff(id, foci.Version{}, g.history.currentCutoffs)
	if err != nil {
		return nil, err
	}
	add := func(p index.Placed) bool {
		kept := false
		if p.Entry.Manifest {
			kept, err = g.history.keepsRecord(id, &s, &p, cutoff)
		}
		if kept {
			heads = append(heads, p)
		}
		return err == nil
	}
	if s.Total == 1 {
		add(s.Placed)
		return heads, err
	}
	from := cutoff
	if s.HasVersions() { // the retention does not apply to versions
		from = foci.Version{}
	}
	failed := g.reader.index.Versions(id, from, add)
	return heads, cmp.Or(failed, err)
}

func (g *Garbage) headReferences(id *foci.ID, at *index.Placed, upload foci.UploadID) (bool, error) {
	h, err := g.reader.read(id, at.Loc, nil)
	if err != nil {
		return false, err
	}
	head, err := record.DecodeHead(h.Payload)
	return slices.ContainsFunc(head, func(m record.Manifest) bool { return m.Upload == upload }), err
}
