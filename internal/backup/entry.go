package backup

import (
	"context"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/backup/repo"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/rights"
)

// minRecheck is the least time after which an object with replaced content is read again.
const minRecheck = 24 * time.Hour

// entryWriter is the [sink] that builds the entry of one object. It stores only the records and chunks that the object's
// previous entry lacks, so a new version or a new tag does not copy the other versions.
type entryWriter struct {
	part    *partEditor
	known   map[repo.Key]repo.Piece // known holds the chunks that were added so far and the reusable pieces of the previous entry, by tag.
	name    foci.Name
	records []addedRecord
	erased  []record.Erasure
	state   record.ReplicaState
	// incomplete reports that the object lacks a lost record.
	incomplete bool
}

// addedRecord is a record of the current object.
type addedRecord struct {
	piece     repo.Piece
	entry     record.Entry
	version   foci.Version // version is the ID of the version that the record holds, or zero.
	manifests record.ManifestList
}

// begin starts an object. Its previous entry may be nil.
func (w *entryWriter) begin(part *partEditor, old *repo.Entry) {
	*w = entryWriter{part: part, records: w.records[:0]}
	if old == nil {
		return
	}
	for i := range old.Pieces {
		if p := &old.Pieces[i]; p.Tag != (repo.Key{}) && part.reusable(p, old.Bucket) {
			w.remember(*p)
		}
	}
}

func (w *entryWriter) remember(p repo.Piece) {
	if w.known == nil {
		w.known = map[repo.Key]repo.Piece{}
	}
	w.known[p.Tag] = p
}

func (w *entryWriter) prepare(r *record.Record) { w.name = r.Name }

func (w *entryWriter) markIncomplete() { w.incomplete = true }

func chunkTag(bucket string, upload foci.UploadID, index int) repo.Key {
	return repo.KeyOf(foci.ChunkID(bucket, upload, uint32(index)))
}

func (w *entryWriter) hasChunk(bucket string, upload foci.UploadID, index int) bool {
	_, ok := w.known[chunkTag(bucket, upload, index)]
	return ok
}

func (w *entryWriter) add(ctx context.Context, r *record.Record) (err error) {
	b, tag := w.part.backup, repo.Key(r.Sum())
	if r.Op == record.OpChunk {
		tag = repo.KeyOf(r.ID)
	}
	p, ok := w.known[tag]
	if !ok {
		key := ""
		if r.HoldsContent() && !rights.IsLocks(r.Name.Bucket) {
			key = b.sealWith(r.Name.Bucket, r.Encryption.Key())
		}
		if p, err = w.part.Add(ctx, r, key, b.newKey(ctx)); err != nil {
			return err
		}
		p.Tag = tag
		b.Progress.Bytes.Add(int64(r.Length))
	}
	if r.Op == record.OpChunk {
		if r.Name.Key != w.name.Key {
			p.Flags |= repo.Shared
		}
		w.remember(p)
		return nil
	}
	added := addedRecord{piece: p, entry: r.Entry}
	switch { // The record is validated, so decoding cannot fail.
	case r.Op == record.OpErase:
		e, _ := record.ErasureOf(r.Meta)
		w.erased = append(w.erased, e)
	case r.Op.HoldsVersion():
		h, _ := record.VersionHeaderOf(r.Meta)
		added.version = h.ID
	}
	if r.Manifest {
		added.manifests, _ = record.DecodeManifestList(r.Payload)
	}
	if r.Op.IsBase() {
		w.state = record.ReplicaState{Base: r.Version, BaseOp: r.Op}
	}
	w.state.Include(&r.Entry)
	w.name, w.records = r.Name, append(w.records, added)
	return nil
}

// finish returns the object's entry.
func (w *entryWriter) finish(key repo.Key, sum record.Sum) repo.Entry {
	e := repo.Entry{Key: key, Sum: sum, Kind: repo.Skipped}
	if w.incomplete {
		e.Sum = unknownSum
	}
	if len(w.records) == 0 {
		return e
	}
	switch e.Bucket = repo.BucketTag(w.name.Bucket); {
	case rights.IsLocks(w.name.Bucket):
		e.Kind, w.records = repo.Lock, w.records[len(w.records)-1:]
	case w.state.Exists():
		e.Kind = repo.Live
	default:
		e.Kind = repo.Removed
	}
	// Replicas keep the record of a deleted version until compaction. Later backups must not keep it forever.
	if len(w.erased) > 0 {
		erased := erasureSet(w.erased)
		w.records = slices.DeleteFunc(w.records, func(r addedRecord) bool { return erased(r.version) && r.entry.Version != w.state.Base })
	}
	for _, r := range w.records {
		e.Pieces = append(w.appendChunks(e.Pieces, r.manifests), r.piece)
	}
	if len(e.Pieces) == 1 { // Most objects have one record, which is never reused. Storing a tag for that record would enlarge the catalog by a third.
		e.Pieces[0].Tag = repo.Key{}
	}
	if w.hasReplacedContent() {
		// The expiry of history does not change the object's sum, so a later backup must read the object again. The
		// intervals between those reads double, because history may be kept forever.
		now := w.part.backup.began
		e.Recheck = hoursOf(now.Add(max(minRecheck, now.Sub(time.Unix(0, w.state.Base.Time)))))
	}
	w.part.backup.Progress.Objects.Add(1)
	return e
}

// appendChunks appends a manifest record's chunks, except those that an earlier manifest record has listed.
func (w *entryWriter) appendChunks(pieces []repo.Piece, manifests record.ManifestList) []repo.Piece {
	for _, m := range manifests {
		for i := range m.Chunks() {
			tag := chunkTag(w.name.Bucket, m.Upload, i)
			if p, ok := w.known[tag]; ok {
				pieces = append(pieces, p)
				delete(w.known, tag)
			}
		}
	}
	return pieces
}

// hasReplacedContent reports whether the object has content that is neither current nor the newest record of a version.
func (w *entryWriter) hasReplacedContent() bool {
	if len(w.records) == 1 {
		return false
	}
	seen := map[foci.Version]bool{}
	for _, r := range w.records {
		if r.version.IsZero() && r.entry.Length > 0 && r.entry.Version.Less(w.state.Base) || !r.version.IsZero() && seen[r.version] {
			return true
		}
		seen[r.version] = true
	}
	return false
}

// erasureSet returns a function that reports whether any of the erasures covers a version ID. It is false for the zero ID.
func erasureSet(erasures []record.Erasure) func(id foci.Version) bool {
	var floor foci.Version
	erased := map[foci.Version]bool{}
	for _, e := range erasures {
		if erased[e.ID] = true; e.AndOlder && floor.Less(e.ID) {
			floor = e.ID
		}
	}
	return func(id foci.Version) bool { return !id.IsZero() && (erased[id] || !floor.Less(id)) }
}
