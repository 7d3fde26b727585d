package reads

import (
	"cmp"
	"strings"
	"sync/atomic"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/atrest"
	"github.com/foci-store/foci/internal/storage/datadir"
	"github.com/foci-store/foci/internal/storage/index"
	"github.com/foci-store/foci/internal/storage/reader"
)

// Forms lists and reads records in their stored forms, for the service that converts between the forms.
type Forms struct {
	codec   atrest.Codec
	reader  *reader.Reader
	dir     *datadir.Dir
	damage  *damageReporter
	watcher atomic.Pointer[func(HeldRecord)]
}

// HeldRecord identifies a stored record.
type HeldRecord struct {
	ID     foci.ID
	Bucket string       // Bucket is empty if it cannot be read.
	Entry  record.Entry // Entry describes the stored form. It has no encryption label.
}

// FormUsage counts the live shards and stubs of a bucket.
type FormUsage = index.FormUsage

// HasShards reports whether the directory has ever stored a shard or stub.
func (f *Forms) HasShards() bool { return f.dir.MayHold(datadir.ShardRecords) }

// Usage returns the counters of every bucket that has live shards or stubs.
//
// Kinds of errors: NotReady, Corrupt (damaged index), Closed.
func (f *Forms) Usage() (map[string]FormUsage, error) {
	if err := f.reader.Enter(); err != nil {
		return nil, err
	}
	defer f.reader.Leave()
	return f.reader.Index().FormUsages()
}

// Watch makes the backend call fn whenever a write or a repair has made a codable record visible. The record may have
// any form except that of a loss marker. Watch replaces the previous function. fn must be quick and must not block.
func (f *Forms) Watch(fn func(HeldRecord)) { f.watcher.Store(&fn) }

// Notify reports a record that has become visible to the function that was passed to [Forms.Watch].
func (f *Forms) Notify(r *record.Record) {
	if fn := f.watcher.Load(); fn != nil && isConvertible(&r.Entry) {
		held := HeldRecord{ID: r.ID, Bucket: strings.Clone(r.Name.Bucket), Entry: r.Entry}
		held.Entry.Encryption = ""
		(*fn)(held)
	}
}

// isConvertible reports whether a record's form may depend on an erasure code. Only a repair replaces a loss marker.
func isConvertible(e *record.Entry) bool { return e.IsCodable() && !e.Shard.Form.IsLossMarker() }

// Read returns a record in its stored form, verified and decrypted. It adds a damaged record to the
// damage list.
//
// Kinds of errors: NotFound, NotReady, Corrupt, Closed.
func (f *Forms) Read(id foci.ID, v foci.Version) (r *record.Record, err error) {
	if err := f.reader.Enter(); err != nil {
		return nil, err
	}
	defer f.reader.Leave()
	err = reader.RetryIfMoved(func() error {
		at, _, found, err := f.reader.Locate(&id, v)
		if err != nil || !found {
			return cmp.Or(err, foci.Errorf(foci.NotFound, "the replica does not have version %v of %s", v, id.Short()))
		}
		h, err := f.reader.Read(&id, at.Loc, nil)
		if err == nil {
			err = f.codec.OpenForm(h)
		}
		if err != nil {
			f.damage.report(&id, v, at.Loc, err)
			return err
		}
		r = &h.Record.Record
		return nil
	})
	return r, err
}

// Inspect reports the form in which the backend holds a record. A loss marker counts as a damaged full copy. Inspect needs a key only for the checksum of an
// encrypted shard. The caller sets rep.Epoch.
//
// Kinds of errors: NotReady, Corrupt (damaged index), Closed.
func (a *API) Inspect(m *wire.Inspect) (rep wire.Inspected, err error) {
	if err := a.reader.Enter(); err != nil {
		return rep, err
	}
	defer a.reader.Leave()
	err = reader.RetryIfMoved(func() error {
		rep, err = a.forms.inspect(m)
		return err
	})
	return rep, err
}

func (f *Forms) inspect(m *wire.Inspect) (rep wire.Inspected, err error) {
	at, seen, found, err := f.reader.Locate(&m.ID, m.Version)
	if err != nil {
		return rep, err
	}
	rep.Unknown, rep.Replaced = seen.Row.Total == 0, m.Version.Less(seen.Row.ReplicaState.Base)
	if !found {
		return rep, nil
	}
	rep.Held, rep.Shard, rep.Hash = true, at.Entry.Shard, at.Entry.Hash
	if rep.Shard.Form.IsLossMarker() { // The requester treats a loss marker as a damaged record.
		rep.Shard, rep.Damaged = record.Shard{}, true
		return rep, nil
	}
	if rep.Damaged = f.damage.list.Has(at.Loc.Segment, at.Loc.Offset); rep.Damaged || !m.Sum || rep.Shard.Form != record.FormShard {
		return rep, nil
	}
	if rep.Sum, err = f.shardSum(&m.ID, &at); f.damage.report(&m.ID, m.Version, at.Loc, err) {
		rep.Damaged, err = true, nil
	}
	return rep, err
}

// shardSum reads the checksum that ends a shard. It verifies only the blocks that hold the checksum.
func (f *Forms) shardSum(id *foci.ID, at *index.Placed) (sum record.Hash, err error) {
	c := Content{reader: f.reader, codec: f.codec, id: *id}
	defer c.Close()
	c.add(at, nil, nil, at.Entry.Length-uint32(len(sum)), uint32(len(sum)))
	for n := 0; n < len(sum); n += copy(sum[n:], c.block) {
		if err := c.loadPart(nil); err != nil {
			return record.Hash{}, err
		}
	}
	return sum, nil
}

// bucketOf reads a record's bucket from its header. It returns "" if that fails.
func (f *Forms) bucketOf(r *HeldRecord) (bucket string) {
	_ = reader.RetryIfMoved(func() error {
		at, _, found, err := f.reader.Locate(&r.ID, r.Entry.Version)
		if err != nil || !found {
			return err
		}
		h, err := f.reader.Header(&r.ID, at.Loc)
		if err == nil {
			bucket = h.Name.Bucket
		}
		return err
	})
	return bucket
}

// formScan reads the records of objects from the index.
type formScan struct {
	index *index.Index
	err   error
}

// isOffered reports whether a [Sweep] may select a record. row is the row of the record's object.
func (s *formScan) isOffered(id *foci.ID, row *index.Summary, at *index.Placed) bool {
	mayBeHistory := !at.Entry.Shard.IsFull() && at.Entry.Op != record.OpChunk // A freed chunk is never read.
	return isConvertible(&at.Entry) && (mayBeHistory || s.isLive(id, row, at) || s.mayBeKept(id, row, at))
}

// mayBeKept reports whether a replaced record becomes a noncurrent version if a Keep fact arrives. A sweep must include
// such a record, because the arrival of the fact does not report the record to the function that was passed to Watch.
func (s *formScan) mayBeKept(id *foci.ID, row *index.Summary, at *index.Placed) bool {
	if at.About.IsZero() || !row.Versions.Floor.Less(at.About) {
		return false
	}
	version, err := s.index.SetRow(id, at.About)
	s.err = cmp.Or(s.err, err)
	return !version.Erased && version.At.Less(at.Entry.Version)
}

// eachRecord calls yield once for each record of an object, until yield returns false.
func (s *formScan) eachRecord(id *foci.ID, row *index.Summary, yield func(*index.Placed) bool) {
	if row.Sole && !yield(&row.Placed) { // Use the object row, because a concurrent compaction may delete this record's version row.
		return
	}
	if row.Total == 1 {
		return
	}
	err := s.index.Versions(id, foci.Version{}, func(at index.Placed) bool {
		isSole := row.Sole && at.Entry.Version == row.Entry.Version
		return (isSole || yield(&at)) && s.err == nil
	})
	s.err = cmp.Or(s.err, err)
}

// isLive reports whether a record is current content or a noncurrent version. row is its object's row.
func (s *formScan) isLive(id *foci.ID, row *index.Summary, at *index.Placed) bool {
	if current := !at.Entry.Version.Less(row.ReplicaState.Base); current || at.About.IsZero() {
		return current
	}
	kept, err := s.index.SetRow(id, at.About)
	s.err = cmp.Or(s.err, err)
	return kept.At == at.Entry.Version
}
