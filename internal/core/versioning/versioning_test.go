package versioning

import (
	"slices"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/object"
	"github.com/foci-store/foci/internal/core/paxos"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/core/versionset"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

var name = foci.Name{Bucket: "photos", Key: "cat"}

// replica is the only replica of an object. The simulator tests several replicas and their faults.
type replica struct {
	*testing.T
	log   object.Log
	clock int64
	plan  quorum.Plan
	down  foci.Group // down is a group that does not respond.
	// stray, if not nil, is the version set that group 3 reports instead of the log's.
	stray *wire.VersionSetReply
	// watermark is only reported. The replica refuses no record because of it.
	watermark record.Watermark
	// before, if not nil, runs once before the next versioned record is stored.
	before func()
	// beforeStore, if not nil, runs once before the next record of any kind is stored.
	beforeStore func()
	// beforeFloor, if not nil, runs once before the next floor is stored.
	beforeFloor func()
	// beforePrepare, if not nil, runs once before the next promise.
	beforePrepare func()
}

func newReplica(t *testing.T) *replica {
	return &replica{T: t, clock: 1000, plan: quorum.Plan{Epoch: 1, Groups: []foci.Group{1}, Versioning: record.VersioningEnabled}}
}

func (r *replica) config() quorum.Config {
	tick := func() int64 { r.clock += 10; return r.clock }
	return quorum.Config{Plan: r.plan, Level: foci.Quorum, Deadline: time.Minute, Clock: tick, Nonce: func() uint64 { return uint64(tick()) }}
}

func (r *replica) run(m quorum.Machine) {
	out := m.Start(0)
	for asks := slices.Clone(out.Asks); !out.Done; asks = append(asks[1:], out.Asks...) {
		out = m.Answer(0, asks[0].RequestID, r.answerAs(asks[0]))
	}
}

// answerAs responds for the group that a request is sent to.
func (r *replica) answerAs(ask quorum.Ask) quorum.Answer {
	if ask.Group == r.down {
		return quorum.Answer{Err: foci.Errorf(foci.NoRoute, "the node is down")}
	}
	a := r.answer(ask.Msg)
	if _, ok := a.Msg.(*wire.VersionSetReply); ok && ask.Group == 3 && r.stray != nil {
		a.Msg = r.stray
	}
	return a
}

func (r *replica) answer(m codec.Message) quorum.Answer {
	if _, ok := m.(*wire.Prepare); ok {
		runOnce(&r.beforePrepare)
	}
	state := r.log.ReplicaState()
	state.Watermark = r.watermark
	switch m := m.(type) {
	case *wire.ObjectLock: // No version is locked.
		return quorum.Answer{Msg: &wire.ObjectLockReply{}}
	case *wire.Query:
		return quorum.Answer{Msg: &wire.QueryReply{Epoch: 1, ReplicaState: state}}
	case *wire.Prepare:
		reply := &wire.PrepareReply{Epoch: 1, ReplicaState: state}
		if base, ok := r.log.Get(state.Base); ok {
			reply.Entries = []wire.FetchedEntry{{Entry: base.Entry, Meta: base.Meta}}
		}
		return quorum.Answer{Msg: reply}
	case *wire.Fetch:
		rec, _ := r.log.Get(m.From)
		n := min(rec.Length, m.MaxBytes)
		return quorum.Answer{Msg: &wire.FetchReply{Epoch: 1, Name: name, Entries: []wire.FetchedEntry{{Entry: rec.Entry, Meta: rec.Meta, Bytes: n}}}, Body: rec.Payload[:n]}
	case *wire.VersionSet:
		return quorum.Answer{Msg: versionset.Of(r.log.From(foci.Version{})).Answer(m)}
	case *wire.Hint:
		return quorum.Answer{Err: foci.Errorf(foci.Invalid, "this replica keeps no hints")}
	}
	return r.store(m.(*wire.Store))
}

func runOnce(hook *func()) {
	if f := *hook; f != nil {
		*hook = nil
		f()
	}
}

func (r *replica) store(m *wire.Store) quorum.Answer {
	runOnce(&r.beforeStore)
	if m.Record.Op.IsVersioned() {
		runOnce(&r.before)
	}
	if !versionset.ProposedFloor(m).IsZero() {
		runOnce(&r.beforeFloor)
	}
	state := r.log.ReplicaState()
	if exempt, _ := versionset.Admit(m, &state, r.plan.Versioning); !exempt && m.Record.Version.Less(state.Base) {
		return quorum.Answer{Err: foci.Errorf(foci.Outbid, "the replica has a newer base")}
	}
	for _, rec := range append(m.Record.Facts(), versionset.Of(r.log.From(foci.Version{})).Limit(m)) {
		if _, err := r.log.Add(rec); err != nil || rec.Check() != nil {
			r.Fatalf("storing a %v: %v, %v", rec.Op, err, rec.Check())
		}
	}
	return quorum.Answer{Msg: &wire.StoreReply{Epoch: 1}}
}

func result[T any](r *replica, m *Machine[T]) T {
	r.Helper()
	r.run(m)
	v, err := m.Result()
	if err != nil {
		r.Fatal(err)
	}
	return v
}

// labeled returns an empty put that its metadata identifies.
func labeled(label string) record.Record {
	return record.Record{Entry: record.Entry{Op: record.OpPut}, ID: foci.ObjectID(name), Name: name, Meta: []byte(label)}
}

func (r *replica) put(label string) Selector {
	p := paxos.New(r.config(), paxos.Change{Record: labeled(label)})
	r.run(p)
	return Selector{ID: p.Header().ID}
}

func (r *replica) delete(s Selector) { result(r, NewDelete(r.config(), name, s)) }

// want checks the labels of the versions, newest first.
func (r *replica) want(labels ...string) {
	r.Helper()
	var got []string
	c := result(r, NewCurrent(r.config(), name))
	if !c.ID.IsZero() {
		got = append(got, string(c.Meta))
		for _, v := range result(r, NewScan(r.config(), name, Range{})).Versions {
			if !v.Erased && !c.Hides(v.ID) {
				got = append(got, string(v.Meta))
			}
		}
	}
	if !slices.Equal(got, labels) {
		r.Fatalf("the versions are %q, want %q", got, labels)
	}
}

func TestDeletingTheCurrentVersionReinstatesTheNext(t *testing.T) {
	r := newReplica(t)
	a, b := r.put("a"), r.put("b")
	r.delete(b)
	r.want("a")
	if c := result(r, NewCurrent(r.config(), name)); c.ID != a.ID {
		t.Errorf("the reinstated version has the ID %v, want %v", c.ID, a.ID)
	}
	r.delete(a)
	r.want()
	again := NewDelete(r.config(), name, a)
	r.run(again)
	if _, err := again.Result(); foci.KindOf(err) != foci.NotFound {
		t.Errorf("deleting a deleted version: got %v, want NotFound", err)
	}
}

func TestDeletingAVersionThatIsBecomingCurrent(t *testing.T) {
	r := newReplica(t)
	r.put("a")
	b, c := r.put("b"), r.put("c")
	r.before = func() { r.delete(b) }
	r.delete(c)
	r.want("a")
}

func TestSuspendedPutsReplaceTheNullVersion(t *testing.T) {
	r := newReplica(t)
	r.plan.Versioning = record.VersioningOff
	r.put("unversioned")
	r.plan.Versioning = record.VersioningEnabled
	r.put("a")
	r.want("a", "unversioned")
	r.plan.Versioning = record.VersioningSuspended
	r.put("b")
	r.put("c")
	r.want("c", "a")
	r.delete(Selector{Null: true})
	r.want("a")
}

func TestDescribeKeepsTheOrder(t *testing.T) {
	r := newReplica(t)
	for _, s := range []Selector{r.put("a"), r.put("b")} {
		result(r, NewDescribe(r.config(), name, s, func(old []byte) ([]byte, error) { return []byte(string(old) + "+"), nil }))
	}
	r.want("b+", "a+")
}

func TestImportDuringTheDeletionOfTheLastVersion(t *testing.T) {
	r := newReplica(t)
	r.plan.Migrating = true
	a, id := r.put("a"), foci.Version{Time: 5, Nonce: 1}
	r.before = func() { r.delete(a) }
	result(r, NewImport(r.config(), name, Import{Record: labeled("imported"), ID: id, Written: id}))
	r.want("imported")
}

func (r *replica) mark() Selector {
	rec := labeled("")
	rec.Op = record.OpRemove
	p := paxos.New(r.config(), paxos.Change{Record: rec})
	r.run(p)
	return Selector{ID: p.Header().ID}
}

func TestUndeleteDuringExpiry(t *testing.T) {
	r := newReplica(t)
	a, marker := r.put("a"), r.mark()
	r.before = func() { r.delete(marker) }
	m := NewExpire(r.config(), name, a)
	r.run(m)
	if _, err := m.Result(); foci.KindOf(err) != foci.PreconditionFailed {
		t.Errorf("expiring a version that became current: got %v, want PreconditionFailed", err)
	}
	r.want("a")
}

func TestExpiryDuringUndelete(t *testing.T) {
	r := newReplica(t)
	r.put("a")
	b, marker := r.put("b"), r.mark()
	r.before = func() { result(r, NewExpire(r.config(), name, b)) }
	r.delete(marker)
	r.want("a")
}

func TestNewerContentIsDeletedDuringExpiry(t *testing.T) {
	r := newReplica(t)
	a, b, c := r.put("a"), r.put("b"), r.put("c")
	r.beforeStore = func() {
		r.delete(c)
		r.delete(b)
	}
	m := NewExpire(r.config(), name, a)
	r.run(m)
	if _, err := m.Result(); foci.KindOf(err) != foci.PreconditionFailed {
		t.Errorf("expiring a version that became current: got %v, want PreconditionFailed", err)
	}
	r.want("a")
}

// The deletion has chosen the version to reinstate when that version expires. No reader may see that version again.
func TestExpiredVersionIsNeverReinstated(t *testing.T) {
	r := newReplica(t)
	r.put("a")
	b, c := r.put("b"), r.put("c")
	r.beforePrepare = func() {
		rec := record.Record{Entry: record.Entry{Op: record.OpPut}, ID: foci.ObjectID(name), Name: name, Meta: []byte("c")}
		edit := paxos.Edit{Kind: paxos.Describe, Erase: b.ID}
		r.run(paxos.New(r.config(), paxos.Change{Record: rec, If: paxos.Condition{Revision: c.ID}, Edit: edit}))
	}
	r.delete(c)
	r.want("a")
	for _, rec := range r.log.From(foci.Version{}) {
		if h, _ := record.VersionHeaderOf(rec.Meta); rec.Op == record.OpVersion && h.ID == b.ID && rec.Version != b.ID {
			t.Errorf("record %v has made the expired version current", rec.Version)
		}
	}
}

// Notification rules report only the erasures that the current record does not imply.
func TestExpiryBelowANullVersionIsADeletion(t *testing.T) {
	r := newReplica(t)
	a, b := r.put("a"), r.put("b")
	r.plan.Versioning = record.VersioningSuspended
	r.put("null")
	result(r, NewExpire(r.config(), name, a))
	result(r, NewExpire(r.config(), name, b))
	if c := result(r, NewCurrent(r.config(), name)); c.Implies(a.ID) || c.Implies(b.ID) {
		t.Errorf("the header %+v implies an expiry", c.Header)
	}
	r.want("null")
}

// A read repair copies only the tombstone, and may reach a replica that has just destroyed the object's erasures.
func TestCopiedTombstoneBringsNoVersionBack(t *testing.T) {
	for title, plan := range map[string]func(*quorum.Plan){
		"floor":       func(*quorum.Plan) {},
		"object lock": func(p *quorum.Plan) { p.Locked = true },
		"migration":   func(p *quorum.Plan) { p.Migrating = true },
	} {
		t.Run(title, func(t *testing.T) {
			r := newReplica(t)
			plan(&r.plan)
			a, b := r.put("a"), r.put("b")
			r.delete(b)
			r.delete(a)
			tombstone, _ := r.log.Get(r.log.ReplicaState().Base)
			if tombstone.Op != record.OpEmpty {
				t.Fatalf("the base is a %v, want a tombstone", tombstone.Op)
			}

			r.log = object.Log{}
			r.store(&wire.Store{Repair: true, Record: tombstone})
			page := result(r, NewScan(r.config(), name, Range{}))
			if v := page.Live(); v != nil {
				t.Errorf("the deleted version %v is listed again", v.ID)
			}
		})
	}
}
