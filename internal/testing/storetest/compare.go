package storetest

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/object"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// Compare returns an error that describes any observable difference between the store and the
// model, or nil if they agree.
func Compare(s Store, m *Model) error {
	seen := make(map[foci.ID]bool)
	var last foci.ID
	var failed error
	err := s.Scan(foci.ID{}, highest(), func(id foci.ID, v record.ReplicaState) bool {
		switch {
		case m.Logs[id] == nil:
			failed = fmt.Errorf("scan shows %s, which was never stored", id.Short())
		case len(seen) > 0 && bytes.Compare(last[:], id[:]) >= 0:
			failed = fmt.Errorf("scan is out of order at %s", id.Short())
		case v != m.Logs[id].ReplicaState():
			failed = fmt.Errorf("scan of %s: replica state %+v, want %+v", id.Short(), v, m.Logs[id].ReplicaState())
		}
		seen[id], last = true, id
		return failed == nil
	})
	if err = cmp.Or(failed, err); err != nil {
		return err
	}
	if len(seen) != len(m.Logs) {
		return fmt.Errorf("scan shows %d objects, want %d", len(seen), len(m.Logs))
	}
	for id := range m.Logs {
		if err := CompareObject(s, m, id); err != nil {
			return err
		}
	}
	return compareLists(s, m)
}

func highest() (id foci.ID) {
	for i := range id {
		id[i] = 0xff
	}
	return id
}

// CompareObject is like Compare for a single object.
func CompareObject(s Store, m *Model, id foci.ID) error {
	log := m.Logs[id]
	want := log.From(foci.Version{})
	replicaState, inline, err := s.Query(id, wire.MaxInline)
	if err != nil {
		return err
	}
	if replicaState != log.ReplicaState() {
		return fmt.Errorf("query of %s: replica state %+v, want %+v", id.Short(), replicaState, log.ReplicaState())
	}
	base, ok := log.Get(replicaState.Base)
	one := ok && replicaState.Count == 1 && !base.Op.IsTombstone() && base.Length <= wire.MaxInline
	if one != (inline != nil) {
		return fmt.Errorf("query of %s: content inline %v, want %v", id.Short(), inline != nil, one)
	}
	if one {
		if err := same(inline, &base); err != nil {
			return fmt.Errorf("query of %s: %w", id.Short(), err)
		}
	}
	var got []wire.FetchedEntry
	var body []byte
	f := &wire.Fetch{ID: id, MaxBytes: foci.MaxPayload}
	for tries := 1; ; tries++ {
		rep, b, err := s.Fetch(f, nil)
		if m.Forgets && foci.KindOf(err) == foci.Gone && tries < 1000 { // the record was dropped after it was listed
			continue
		}
		if err != nil {
			return err
		}
		n := 0
		for ; n < len(rep.Entries) && rep.Entries[n].Bytes == rep.Entries[n].Length; n++ {
		}
		got, body = append(got, rep.Entries[:n]...), append(body, b...)
		if n == len(rep.Entries) && !rep.More {
			break
		}
		if n == 0 {
			return fmt.Errorf("fetch of %s: no progress at %v", id.Short(), f.From)
		}
		f.From = got[len(got)-1].Version.Next()
	}
	if m.Forgets {
		want = slices.DeleteFunc(slices.Clone(want), func(r record.Record) bool {
			return r.Version.Less(replicaState.Base) && !slices.ContainsFunc(got, func(e wire.FetchedEntry) bool { return e.Version == r.Version })
		})
	}
	return compareLog(s, m, id, got, body, want)
}

func compareLog(s Store, m *Model, id foci.ID, got []wire.FetchedEntry, body []byte, want []record.Record) error {
	if len(got) != len(want) {
		return fmt.Errorf("fetch of %s: %d entries, want %d", id.Short(), len(got), len(want))
	}
	for i := range want {
		r := record.Record{Entry: got[i].Entry, ID: id, Name: want[i].Name, Meta: got[i].Meta, Payload: body[:got[i].Bytes]}
		body = body[got[i].Bytes:]
		if err := same(&r, &want[i]); err != nil {
			return fmt.Errorf("fetch of %s: %w", id.Short(), err)
		}
		state, err := s.Have(id, want[i].Version, want[i].Hash, record.Shard{})
		if err != nil || state != wire.HaveStored && !m.old(id, want[i].Version) {
			return fmt.Errorf("have %s %v: %v, %w", id.Short(), want[i].Version, state, err)
		}
	}
	return nil
}

func same(got, want *record.Record) error {
	switch {
	case got.Entry != want.Entry || got.ID != want.ID || got.Name != want.Name:
		return fmt.Errorf("record %+v of %v, want %+v of %v", got.Entry, got.Name, want.Entry, want.Name)
	case !bytes.Equal(got.Meta, want.Meta):
		return fmt.Errorf("record %v: metadata %q, want %q", want.Version, got.Meta, want.Meta)
	case !bytes.Equal(got.Payload, want.Payload):
		return fmt.Errorf("record %v: wrong payload", want.Version)
	}
	return nil
}

func compareLists(s Store, m *Model) error {
	byBucket := make(map[string][]foci.Name)
	for _, n := range m.Name {
		byBucket[n.Bucket] = append(byBucket[n.Bucket], n)
	}
	for bucket, want := range byBucket {
		slices.SortFunc(want, func(a, b foci.Name) int { return cmp.Compare(a.Key, b.Key) })
		l := &wire.List{Bucket: bucket, Limit: 7}
		for {
			rep, err := s.List(l)
			if err != nil {
				return err
			}
			for _, k := range rep.Keys {
				if len(want) == 0 || want[0].Key != k.Key {
					return fmt.Errorf("list of %s shows %q, want %v", bucket, k.Key, want)
				}
				if v := m.Logs[foci.ObjectID(want[0])].ReplicaState(); k.ReplicaState != v {
					return fmt.Errorf("list of %s: replica state of %q is %+v, want %+v", bucket, k.Key, k.ReplicaState, v)
				}
				if tag := tagOf(m.Logs[foci.ObjectID(want[0])]); k.Tag != tag {
					return fmt.Errorf("list of %s: %q has the tag %+v, want %+v", bucket, k.Key, k.Tag, tag)
				}
				want, l.After = want[1:], k.Key
			}
			if !rep.More {
				break
			}
		}
		if len(want) > 0 {
			return fmt.Errorf("list of %s lacks %v", bucket, want)
		}
	}
	return nil
}

// tagOf returns the tag of an object whose content is a single record.
func tagOf(log *object.Log) (t wire.Tag) {
	v := log.ReplicaState()
	if !v.Exists() || v.Count != 1 {
		return t
	}
	for _, r := range log.From(v.Base) {
		if r.Op == record.OpVoid {
			continue
		}
		t = wire.Tag{Content: wire.Whole, Hash: r.Hash}
		if r.Manifest {
			t.Content = wire.Chunked
		}
	}
	return t
}
