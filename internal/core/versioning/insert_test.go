package versioning

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/object"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/testing/testmain"
)

func (r *replica) insert(label string, v Import) error {
	v.Record, v.Written = labeled(label), foci.Version{Time: max(v.ID.Time, v.Written.Time), Nonce: 1}
	m := NewInsert(r.config(), name, v)
	r.run(m)
	_, err := m.Result()
	return err
}

func (r *replica) retract(id foci.Version) {
	cfg := r.config()
	cfg.NoFloor = true
	r.run(NewDelete(cfg, name, Selector{ID: id}))
}

func idAt(time int64) foci.Version { return foci.Version{Time: time, Nonce: 1} }

// TestInsertionsFollowTheModel interleaves insertions, retractions and puts. The object must list exactly the IDs that
// were stored and not retracted, in the order of the IDs.
func TestInsertionsFollowTheModel(t *testing.T) {
	testmain.Slow(t)
	for seed := range uint64(500) {
		r, random := newReplica(t), rand.New(rand.NewPCG(seed, 0))
		stored, retracted := map[foci.Version]string{}, map[foci.Version]bool{}
		var act func()
		act = func() {
			id := idAt(100 + random.Int64N(6))
			if random.IntN(2) == 0 {
				r.before = act // The next action runs in the middle of this one.
			}
			switch label := fmt.Sprint(id.Time); random.IntN(8) {
			case 0:
				r.before = nil // This replica keeps no promises.
				stored[r.put("put").ID] = "put"
			case 1, 2:
				if stored[id] != "" {
					retracted[id] = true
					r.retract(id)
				}
			default:
				err := r.insert(label, Import{ID: id, Null: id.Time%3 == 0})
				if stored[id] = label; err != nil && (foci.KindOf(err) != foci.Gone || !retracted[id]) {
					t.Fatalf("seed %d: inserting %s: %v", seed, label, err)
				}
			}
		}
		for range 12 {
			act()
			r.before = nil
			var want []string
			for _, id := range slices.Backward(slices.SortedFunc(maps.Keys(stored), foci.Version.Compare)) {
				if !retracted[id] {
					want = append(want, stored[id])
				}
			}
			r.want(want...)
			r.wantOneNullVersion()
		}
	}
}

// wantOneNullVersion checks that only the version that the current header names is a null version.
func (r *replica) wantOneNullVersion() {
	c := result(r, NewCurrent(r.config(), name))
	for _, v := range append(result(r, NewScan(r.config(), name, Range{})).Versions, c.Version) {
		if v.Header.Null && v.ID != c.Header.NullID {
			r.Fatalf("version %v is a null version, but the current header names %v", v.ID, c.Header.NullID)
		}
	}
}

func TestInsertionBelowAFloor(t *testing.T) {
	r := newReplica(t)
	a := r.put("a")
	r.put("b")
	r.delete(a)
	if err := r.insert("old", Import{ID: idAt(5)}); foci.KindOf(err) != foci.Gone {
		t.Errorf("got %v, want Gone", err)
	}
	r.want("b")
}

func TestInsertionKeepsUnversionedContentAndLaterAppends(t *testing.T) {
	r := newReplica(t)
	r.plan.Versioning = record.VersioningOff
	r.put("unversioned")
	if err := r.insert("old", Import{ID: idAt(5)}); foci.KindOf(err) != foci.Invalid {
		t.Errorf("got %v, want Invalid", err)
	}
	r.plan.Versioning = record.VersioningEnabled
	for _, id := range []foci.Version{idAt(5), idAt(5000)} {
		for _, written := range []int64{1, 3, 2} {
			if err := r.insert(fmt.Sprint("append ", written), Import{ID: id, Written: idAt(id.Time + written)}); err != nil {
				t.Fatal(err)
			}
		}
	}
	r.want("append 3", "unversioned", "append 3")
}

// A second client inserts the same version, and its record arrives after the first client has changed the version.
func TestSlowInsertionUndoesNoChange(t *testing.T) {
	tag := func([]byte) ([]byte, error) { return []byte("changed"), nil }
	for _, change := range []func(*replica) error{
		func(r *replica) error { return r.insert("changed", Import{ID: idAt(5), Written: idAt(6)}) },
		func(r *replica) error {
			result(r, NewDescribe(r.config(), name, Selector{ID: idAt(5)}, tag))
			return nil
		},
	} {
		r := newReplica(t)
		r.put("a")
		r.put("b")
		r.before = func() {
			if err := errors.Join(r.insert("original", Import{ID: idAt(5)}), change(r)); err != nil {
				t.Fatal(err)
			}
		}
		cfg := r.config()
		cfg.Nonce = func() uint64 { return math.MaxUint64 }
		result(r, NewInsert(cfg, name, Import{Record: labeled("original"), ID: idAt(5), Written: idAt(5)}))
		r.want("b", "a", "changed")
	}
}

// destroyed returns a replica that has destroyed the records of a deleted version, and some of those records' facts.
func destroyed(t *testing.T) (r *replica, keep record.Keep, floor record.Erasure) {
	r = newReplica(t)
	if err := r.insert("deleted", Import{ID: idAt(5)}); err != nil {
		t.Fatal(err)
	}
	keep = record.Keep{ID: idAt(5), At: r.log.ReplicaState().Base}
	r.delete(Selector{ID: idAt(5)})
	floor = result(r, NewCurrent(r.config(), name)).Header.Erased
	r.watermark.Version, r.log = r.log.ReplicaState().Base, object.Log{}
	return r, keep, floor
}

func TestDelayedKeepDoesNotHideAnInsertedRecord(t *testing.T) {
	r, keep, _ := destroyed(t)
	if err := errors.Join(r.insert("b", Import{ID: idAt(6)}), r.insert("a", Import{ID: idAt(5)})); err != nil {
		t.Fatal(err)
	}
	r.store(&wire.Store{Record: keep.Record(foci.ObjectID(name), name)})
	r.want("b", "a")
}

// Group 3 is down, and may not have destroyed the tombstone. Groups 1 and 2 share one log.
func TestInsertionBelowTheWatermarkNeedsAllGroups(t *testing.T) {
	r, _, _ := destroyed(t)
	r.plan.Groups, r.down = []foci.Group{1, 2, 3}, 3
	if err := r.insert("old", Import{ID: idAt(5)}); foci.KindOf(err) != foci.NoQuorum {
		t.Errorf("an ID below the watermark: got %v, want NoQuorum", err)
	}
	r.want()
	if err := r.insert("new", Import{ID: idAt(r.clock)}); err != nil {
		t.Errorf("an ID above the watermark: %v", err)
	}
	r.down = 0
	if err := r.insert("old", Import{ID: idAt(5)}); err != nil {
		t.Errorf("with all groups: %v", err)
	}
	r.want("new", "old")
}

// Group 3 has rebuilt its index and found a destroyed erasure. The other groups have no watermark that would hint at it.
func TestInsertionOfAnOldIDFindsAStrayErasure(t *testing.T) {
	for _, stray := range []wire.VersionSetReply{{Epoch: 1, Floor: idAt(6)}, {Epoch: 1, Rows: []wire.VersionRow{{ID: idAt(5), Erased: true}}}} {
		r := newReplica(t)
		r.plan.Groups, r.stray, r.clock = []foci.Group{1, 2, 3}, &stray, int64(2*minWatermarkAge)
		if err := r.insert("old", Import{ID: idAt(5)}); foci.KindOf(err) != foci.Gone {
			t.Errorf("with %+v: got %v, want Gone", stray, err)
		}
		r.want()
	}
}

// A group that lacks the version could still accept a delayed first put, whose floor would erase the version.
func TestInsertionBelowTheWatermarkIsStoredByAllGroups(t *testing.T) {
	r, _, _ := destroyed(t)
	r.plan.Groups, r.before = []foci.Group{1, 2, 3}, func() { r.down = 3 }
	for _, attempt := range []string{"first", "repeated"} {
		if err := r.insert("old", Import{ID: idAt(5)}); err == nil {
			t.Errorf("the %s insertion succeeded without group 3", attempt)
		}
	}
	r.down = 0
	if err := r.insert("old", Import{ID: idAt(5)}); err != nil {
		t.Errorf("with all groups: %v", err)
	}
	r.want("old")
}

func TestUndeletionAvoidsTheIDsOfADestroyedFloor(t *testing.T) {
	r, _, floor := destroyed(t)
	if err := r.insert("a", Import{ID: idAt(5), Undelete: true}); foci.KindOf(err) != foci.Gone {
		t.Errorf("got %v, want Gone", err)
	}
	for _, label := range []string{"a", "b"} {
		if err := r.insert(label, Import{ID: idAt(r.clock), Undelete: true}); err != nil {
			t.Fatal(err)
		}
	}
	r.store(&wire.Store{Record: floor.Record(foci.ObjectID(name), name)})
	r.want("b", "a")
}
