package versionset

import (
	"slices"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

func at(t int64) foci.Version {
	if t == 0 {
		return foci.Version{}
	}
	return foci.Version{Time: t, Nonce: 1}
}

// version returns the record at time t of the version id. prev is its predecessor, and done lists the
// records that took effect before it.
func version(t, id, prev int64, done ...int64) record.Record {
	var l record.Lineage
	for _, d := range done {
		l.Add(at(d))
	}
	h := record.VersionHeader{ID: at(id), Prev: at(prev), PrevID: at(prev)}
	return record.Record{Entry: record.Entry{Op: record.OpVersion, Version: at(t)}, Meta: h.Append(l.Append(nil))}
}

func keep(id, t int64) record.Record {
	return record.Keep{ID: at(id), At: at(t)}.Record(foci.ID{}, foci.Name{})
}

func erase(id int64, andOlder bool) record.Record {
	return record.Erasure{ID: at(id), AndOlder: andOlder}.Record(foci.ID{}, foci.Name{})
}

func setOf(log ...record.Record) *Set {
	return Of(slices.SortedFunc(slices.Values(log), func(a, b record.Record) int { return a.Version.Compare(b.Version) }))
}

func TestClassify(t *testing.T) {
	old, base := version(10, 10, 0), version(90, 90, 50, 10, 50)
	for name, c := range map[string]struct {
		r    record.Record
		rest []record.Record
		want Need
	}{
		"kept version":                 {old, []record.Record{keep(10, 10)}, Needed},
		"version whose fact is missed": {old, nil, Undecided},
		"erased version":               {old, []record.Record{keep(10, 10), erase(10, false)}, Dead},
		"version below the floor":      {old, []record.Record{keep(10, 10), erase(50, true)}, Dead},
		"version stored again":         {old, []record.Record{keep(10, 10), keep(10, 50)}, Superseded},
		"lost to the next record":      {version(60, 60, 50), nil, Superseded},
		"lost to a dropped record":     {version(20, 20, 10), nil, Superseded},
		"erasure":                      {erase(50, false), nil, Needed},
		"erasure below the floor":      {erase(10, false), []record.Record{erase(50, true)}, Dead},
		"floor":                        {erase(50, true), nil, Needed},
		"outdated Keep":                {keep(10, 10), []record.Record{keep(10, 50)}, Dead},
	} {
		if got, err := Classify(&c.r, setOf(append(c.rest, c.r, base)...)); got != c.want || err != nil {
			t.Errorf("%s: got %d, %v, want %d", name, got, err, c.want)
		}
	}
	if got, _ := Classify(&base, setOf(base, erase(90, true))); got != Needed {
		t.Errorf("an erased base is %d, want it to be needed until it is replaced", got)
	}
}

func TestDigestCoversTheSetOnly(t *testing.T) {
	log := []record.Record{version(10, 10, 0), keep(10, 10), erase(50, false), version(90, 90, 50)}
	sum := setOf(log...).Sum()
	for i := range log[:3] {
		if setOf(slices.Delete(slices.Clone(log), i, i+1)...).Sum() == sum {
			t.Errorf("the digest ignores a missing %v record", log[i].Op)
		}
	}
	if setOf(append(log, version(50, 50, 10), keep(50, 50), version(60, 60, 50))...).Sum() != sum {
		t.Error("the digest depends on records that compaction may drop")
	}
}

func TestAdmit(t *testing.T) {
	put := record.Record{Entry: record.Entry{Op: record.OpPut, Version: at(70)}}
	versioned := record.ReplicaState{Base: at(50), BaseOp: record.OpVersion}
	for name, c := range map[string]struct {
		s               wire.Store
		state           record.ReplicaState
		bucket          record.Versioning
		exempt, refused bool
	}{
		"put in an unversioned bucket": {s: wire.Store{Record: put}},
		"put in a versioned bucket":    {s: wire.Store{Record: put}, bucket: record.VersioningEnabled, refused: true},
		"repair of a minority's put":   {s: wire.Store{Record: put, Repair: true}, bucket: record.VersioningSuspended, refused: true},
		"repair of a quorum's put":     {s: wire.Store{Record: put, Repair: true, Held: true}, bucket: record.VersioningEnabled},
		"put above a version":          {s: wire.Store{Record: put}, state: versioned, refused: true},
		"fact below the base":          {s: wire.Store{Record: keep(10, 10)}, state: versioned, exempt: true},
		"fact above the base":          {s: wire.Store{Record: keep(70, 70)}, state: versioned},
		"late write below the base":    {s: wire.Store{Record: version(10, 10, 0)}, state: versioned},
		"repair of a version below it": {s: wire.Store{Record: version(10, 10, 0), Repair: true, Held: true}, state: versioned, exempt: true},
		"version below a newer put":    {s: wire.Store{Record: version(10, 10, 0)}, state: record.ReplicaState{Base: at(50), BaseOp: record.OpPut}, refused: true},
	} {
		if exempt, err := Admit(&c.s, &c.state, c.bucket); exempt != c.exempt || (err != nil) != c.refused {
			t.Errorf("%s: got exempt=%t and the error %v", name, exempt, err)
		}
	}
}
