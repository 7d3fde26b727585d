package versioning

import (
	"slices"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// erase stores the erasure of one version, and does not settle the object.
func (r *replica) erase(id foci.Version) {
	r.store(&wire.Store{Record: record.Erasure{ID: id}.Record(foci.ObjectID(name), name)})
}

// The deletion has found no older version, and its floor arrives after an insertion has ended.
func TestDelayedFloorKeepsAnInsertedVersion(t *testing.T) {
	for _, newer := range [][]string{nil, {"b"}} {
		r := newReplica(t)
		oldest := r.put("a")
		for _, label := range newer {
			r.put(label)
		}
		r.beforeFloor = func() {
			if err := r.insert("inserted", Import{ID: idAt(5)}); err != nil {
				t.Fatal(err)
			}
		}
		r.delete(oldest)
		r.want(append(newer, "inserted")...)
	}
}

// Group 3 gets the floor just before the version. Repair would spread that floor, so the insertion must fail, although
// the version was listed for a moment. The simulator therefore lets a floor erase an unacknowledged insertion.
func TestInsertionFailsIfOneGroupGetsTheFloorFirst(t *testing.T) {
	r := newReplica(t)
	a := r.put("a")
	r.put("b")
	r.plan.Groups, r.before = []foci.Group{1, 2, 3}, func() { r.stray = &wire.VersionSetReply{Epoch: 1, Floor: a.ID} }
	if err := r.insert("inserted", Import{ID: idAt(5)}); foci.KindOf(err) != foci.Gone {
		t.Errorf("got %v, want Gone", err)
	}
	r.want("b")
}

// Group 3 is down, so it could have a floor, or accept one later. Groups 1 and 2 share one log.
func TestInsertionNeedsAllGroupsIfAFloorMayCoverIt(t *testing.T) {
	for _, c := range []struct {
		name   string
		before func(r *replica)
		all    bool
	}{
		{"the highest ID", func(*replica) {}, false},
		{"below the current version", func(r *replica) { r.put("newer") }, true},
		{"below a retracted version", func(r *replica) { r.retract(r.put("newer").ID) }, true},
		{"above a floor", func(r *replica) { r.delete(Selector{ID: idAt(3)}) }, true},
		{"above a version whose deletion has begun", func(r *replica) { r.erase(idAt(4)) }, true},
	} {
		r := newReplica(t)
		for _, id := range []foci.Version{idAt(3), idAt(4)} {
			if err := r.insert("older", Import{ID: id}); err != nil {
				t.Fatal(err)
			}
		}
		c.before(r)
		r.plan.Groups, r.down = []foci.Group{1, 2, 3}, 3
		for _, attempt := range []string{"first", "repeated"} {
			if err := r.insert("inserted", Import{ID: idAt(5)}); (err != nil) != c.all {
				t.Errorf("%s: the %s insertion without group 3 returned %v", c.name, attempt, err)
			}
		}
		r.down = 0
		if err := r.insert("inserted", Import{ID: idAt(5)}); err != nil {
			t.Errorf("%s, with all groups: %v", c.name, err)
		}
	}
}

// The insertion reads a base below its ID. A deletion then confirms that base under a higher ballot, which keeps the revision.
// The deletion's tombstone states that ballot as its floor, and may have reached group 3.
func TestInsertionNoticesAConfirmedBase(t *testing.T) {
	r := newReplica(t)
	a := r.put("a")
	id := idAt(r.clock + 5)
	r.plan.Groups, r.down = []foci.Group{1, 2, 3}, 3
	r.beforePrepare = func() {
		r.store(&wire.Store{Record: record.Erasure{ID: a.ID, AndOlder: true}.Record(foci.ObjectID(name), name)})
		rec, _ := r.log.Get(a.ID)
		h, _ := record.VersionHeaderOf(rec.Meta)
		lineage := record.Lineage{Of: record.State{Newest: a.ID}}
		rec.Version, rec.Meta = idAt(id.Time+1), append(h.Append(lineage.Append(nil)), "a"...)
		rec.Seal()
		r.store(&wire.Store{Record: rec})
	}
	if err := r.insert("inserted", Import{ID: id}); foci.KindOf(err) != foci.OutcomeUnknown {
		t.Errorf("without group 3: got %v, want OutcomeUnknown", err)
	}
}

// The last version was erased without a floor. The floor must reach a quorum before any replica gets the tombstone.
func TestFloorPrecedesTheTombstone(t *testing.T) {
	r := newReplica(t)
	a := r.put("a")
	r.erase(a.ID)
	var floor foci.Version
	r.before = func() { floor = result(r, NewScan(r.config(), name, Range{})).Floor }
	result(r, NewSettle(r.config(), name))
	if r.want(); floor != a.ID {
		t.Errorf("the floor before the tombstone is %v, want %v", floor, a.ID)
	}
}

// Only group 3 has a floor, and its replica is replaced while a client writes the floor back. An insertion could no longer
// find the floor, so the client must not send it to the new owners.
func TestFloorIsNotWrittenBackUnderANewLayout(t *testing.T) {
	r := newReplica(t)
	r.put("a")
	r.plan.Groups, r.stray = []foci.Group{3, 1, 2}, &wire.VersionSetReply{Epoch: 1, Floor: idAt(6)}
	m := NewSettle(r.config(), name)
	isStore := func(a quorum.Ask) bool { _, ok := a.Msg.(*wire.Store); return ok }
	out := m.Start(0)
	for asks := slices.Clone(out.Asks); !slices.ContainsFunc(out.Asks, isStore); asks = append(asks[1:], out.Asks...) {
		out = m.Answer(0, asks[0].RequestID, r.answerAs(asks[0]))
	}
	if s := out.Asks[0].Msg.(*wire.Store); !s.Repair || s.Held {
		t.Fatalf("the client sends %+v, want the floor as a repair that overrides no promise", s)
	}
	r.plan.Epoch++
	if out = m.Replan(0, r.plan); out.Done || slices.ContainsFunc(out.Asks, isStore) {
		t.Errorf("under the new layout, the client continues with %+v, want a read", out)
	}
}
