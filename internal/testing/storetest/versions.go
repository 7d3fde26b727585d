package storetest

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/versionset"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// At returns the version that [Record] gives a record with this timestamp.
func At(timestamp int64) foci.Version {
	return foci.Version{Time: timestamp, Nonce: uint64(timestamp)*7 + 1}
}

// Versioned returns a versioned record with the given header. Its lineage lists no earlier change.
func Versioned(op record.Op, key string, timestamp int64, h record.VersionHeader, payload []byte) record.Record {
	lineage := record.Lineage{Since: At(timestamp - 1)}
	meta := h.Append(lineage.Append(nil))
	if op == record.OpVersion {
		meta = fmt.Appendf(meta, "meta %d", timestamp)
	}
	return Record(op, key, timestamp, payload, meta)
}

// VersionedHistory returns the records of n random changes to a versioned object, oldest first: new
// versions, delete markers, edits, records that lost to another ballot, and erasures.
func VersionedHistory(rng *rand.Rand, key string, n int) (all []record.Record) {
	var prev, prevID foci.Version
	var ids []foci.Version
	name := foci.Name{Bucket: "bucket", Key: key}
	id := foci.ObjectID(name)
	for i := range n {
		at := int64(100 + 10*i)
		op, h := record.OpVersion, record.VersionHeader{ID: At(at), Written: At(at), Prev: prev, PrevID: prevID}
		payload := bytes.Repeat([]byte{byte(i)}, rng.IntN(900))
		switch choice := rng.IntN(10); {
		case choice == 0:
			op, payload = record.OpMarker, nil
		case choice == 1 && i < n-1: // this record loses to the next one
			all = append(all, Versioned(op, key, at, h, payload))
			continue
		case choice == 2 && len(ids) > 0: // an older version becomes current again, or gets new metadata
			h.ID = ids[rng.IntN(len(ids))]
			all = append(all, record.Keep{ID: h.ID, At: At(at)}.Record(id, name))
		case choice <= 5 && len(ids) > 0:
			k := rng.IntN(len(ids))
			h.Erased = record.Erasure{ID: ids[k], AndOlder: rng.IntN(4) == 0}
			ids = slices.DeleteFunc(ids, h.Erased.Covers)
			if choice == 3 {
				all, h.Erased = append(all, h.Erased.Record(id, name)), record.Erasure{}
			}
		}
		if h.ID == At(at) {
			ids = append(ids, h.ID)
		}
		all, prev, prevID = append(all, Versioned(op, key, at, h, payload)), At(at), h.ID
	}
	return all
}

// WithFacts returns the log that results from storing the records: the records and the facts that
// they imply, in version order and without duplicates.
func WithFacts(records []record.Record) []record.Record {
	log := map[foci.Version]record.Record{}
	for _, r := range records {
		for _, f := range append(r.Facts(), r) {
			log[f.Version] = f
		}
	}
	return slices.SortedFunc(maps.Values(log), func(a, b record.Record) int { return a.Version.Compare(b.Version) })
}

// VersionStore is a Store that keeps version sets.
type VersionStore interface {
	Store
	VersionSet(m *wire.VersionSet) (wire.VersionSetReply, error)
}

// CompareVersions returns an error unless the store's version set of an object equals the set of the
// log, which must be a result of [WithFacts]. Fetch must return every record that
// [versionset.Classify] calls needed, and no record that it calls dead.
func CompareVersions(s VersionStore, id foci.ID, log []record.Record) error {
	model := versionset.Of(log)
	requests := []wire.VersionSet{{}, {Limit: 2}}
	for i := 0; i < len(log); i += 3 {
		v := log[i].Version
		requests = append(requests, wire.VersionSet{Only: v}, wire.VersionSet{Before: v, Limit: 3})
	}
	for _, m := range requests { // A store may read different index rows if the request has the object's name.
		if len(log) > 0 && m.Only.IsZero() {
			m.Scope = wire.ObjectScope(log[0].Name)
			requests = append(requests, m)
		}
	}
	for _, m := range requests {
		m.ID = id
		got, err := s.VersionSet(&m)
		if want := model.Answer(&m); err != nil || !reflect.DeepEqual(&got, want) {
			return fmt.Errorf("version set before %v, only %v, limit %d: got %+v, want %+v, error: %w", m.Before, m.Only, m.Limit, got, *want, err)
		}
	}
	rep, _, err := s.Fetch(&wire.Fetch{ID: id}, nil)
	if err != nil {
		return err
	}
	for i := range log {
		r := &log[i]
		need, err := versionset.Classify(r, model)
		k := slices.IndexFunc(rep.Entries, func(e wire.FetchedEntry) bool { return e.Entry == r.Entry })
		switch {
		case err != nil:
			return err
		case k < 0 && need == versionset.Needed:
			return fmt.Errorf("fetch omits the needed %v %v", r.Op, r.Version)
		case k >= 0 && need == versionset.Dead:
			return fmt.Errorf("fetch returns the dead %v %v", r.Op, r.Version)
		case k >= 0 && !bytes.HasPrefix(rep.Entries[k].Meta, record.Standing(r.Op, r.Meta)):
			return fmt.Errorf("fetch returns the %v %v without its header", r.Op, r.Version)
		}
	}
	return nil
}
