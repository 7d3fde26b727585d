package quorum

import (
	"strings"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// voidOf begins a void of the version of time t, of an object of which two groups hold
// recs, up to the plan.
func voidOf(t *testing.T, target int64, recs ...record.Record) (*Void, *story) {
	m := NewVoid(config(), name, at(target))
	s := begin(t, m)
	s.asks("query 1", "query 2")
	s.state("query 1", replicaStateOf(recs...))
	s.state("query 2", replicaStateOf(recs...))
	s.asks("log 1", "log 2")
	s.page("log 1", false, recs...)
	s.page("log 2", false, recs...)
	return m, s
}

// stored answers the stores of a record and returns it.
func (s *story) stored() record.Record {
	s.t.Helper()
	s.asks("store 1", "store 2", "store 3")
	r := s.pending("store 1").Msg.(*wire.Store).Record
	if err := r.Check(); err != nil {
		s.t.Fatal(err)
	}
	s.ack("store 1")
	s.going()
	s.ack("store 2")
	s.ended()
	return r
}

var p1, p2, a3 = rec(record.OpPut, 1, "one"), rec(record.OpPut, 2, "two"), rec(record.OpAppend, 3, "more")

// TestVoidOfTheCurrentContent: what was before it is fetched and stored again right above
// what was seen, not by the clock.
func TestVoidOfTheCurrentContent(t *testing.T) {
	m, s := voidOf(t, 2, p1, p2, a3)
	s.asks("fetch 1")
	s.page("fetch 1", false, p1)
	r := s.stored()
	w, err := record.VoidOf(r.Meta)
	if err != nil || r.Op != record.OpRestore || string(r.Payload) != "one" || w != (record.Void{Version: p2.Version, Above: true}) {
		t.Fatalf("%v of %+v, %v with %q", r.Op, w, err, r.Payload)
	}
	if r.Version.Time != a3.Version.Time+1 {
		t.Errorf("its time is %d, want %d", r.Version.Time, a3.Version.Time+1)
	}
	if v, err := m.Result(); v != r.Version || err != nil {
		t.Errorf("%v, %v", v, err)
	}
	s.ack("store 3")
	if !m.Idle() {
		t.Error("it is not idle")
	}
}

func TestVoidOfTheOnlyContent(t *testing.T) {
	_, s := voidOf(t, 1, p1)
	if r := s.stored(); r.Op != record.OpRetract || len(r.Payload) > 0 {
		t.Errorf("%v with %q", r.Op, r.Payload)
	}
}

// TestVoidOfAnOlderVersion is a write like others, whose version is of the clock.
func TestVoidOfAnOlderVersion(t *testing.T) {
	_, s := voidOf(t, 1, p1, p2)
	s.asks("query 1", "query 2")
	s.state("query 1", replicaStateOf(p1, p2))
	s.state("query 2", replicaStateOf(p1, p2))
	if r := s.stored(); r.Op != record.OpVoid || r.Version.Time != 1000 {
		t.Errorf("%v at %v", r.Op, r.Version.Time)
	}
}

// TestHistoryBelowTheHorizon: a version that one group may have reclaimed in part is
// gone, and does not become current again.
func TestHistoryBelowTheHorizon(t *testing.T) {
	for _, target := range []int64{1, 2} {
		m := NewVoid(config(), name, at(target))
		s := begin(t, m)
		s.asks("query 1", "query 2")
		s.state("query 1", replicaStateOf(p1, p2))
		s.state("query 2", replicaStateOf(p1, p2))
		s.asks("log 1", "log 2")
		s.page("log 1", false, p1, p2)
		s.since = p2.Version
		s.page("log 2", false, p2)
		_, err := m.Result()
		s.failed(err, foci.Gone)
		if strings.Contains(err.Error(), "would become current") != (target == 2) {
			t.Errorf("void of version %d: %v", target, err)
		}
	}
}

// TestPartsAreFetchedTogether: content of many appends takes no round trip for each. Of
// history any group may lack a part: then another group is asked for it.
func TestPartsAreFetchedTogether(t *testing.T) {
	a, b, c := rec(record.OpAppend, 2, "a"), rec(record.OpAppend, 3, "b"), rec(record.OpAppend, 4, "c")
	_, s := voidOf(t, 4, p1, a, b, c)
	s.asks("fetch 1")
	s.page("fetch 1", false, p1, a, b)
	if r := s.stored(); string(r.Payload) != "oneab" {
		t.Errorf("restored %q", r.Payload)
	}

	_, s = voidOf(t, 4, p1, a, b, c)
	s.asks("fetch 1")
	s.page("fetch 1", false, p1, b)
	s.asks("fetch 1")
	s.page("fetch 1", false, b)
	s.asks("fetch 1")
	s.page("fetch 1", false)
	s.asks("fetch 2")
	s.page("fetch 2", false, a)
	s.asks("fetch 1")
	s.page("fetch 1", false, b)
	if r := s.stored(); string(r.Payload) != "oneab" {
		t.Errorf("restored %q in spite of a group that lacks a part", r.Payload)
	}
}

// TestReclaimedAsItIsFetched: what would become current is gone, and not the version that
// is to be taken away not found.
func TestReclaimedAsItIsFetched(t *testing.T) {
	m, s := voidOf(t, 2, p1, p2)
	for _, g := range []string{"fetch 1", "fetch 2", "fetch 3"} {
		s.page(g, false)
	}
	_, err := m.Result()
	s.failed(err, foci.Gone)
}

// TestVoidOfUnknownVersion: it is not found, and nothing is stored.
func TestVoidOfUnknownVersion(t *testing.T) {
	m, s := voidOf(t, 5, p1, p2)
	_, err := m.Result()
	s.failed(err, foci.NotFound)
	if !strings.Contains(err.Error(), "no quorum has version") {
		t.Errorf("%v", err)
	}
	s.asks()
}

// TestVoidAgain: the record of the first time is found.
func TestVoidAgain(t *testing.T) {
	r := rec(record.OpRetract, 3, "")
	r.Meta = (&record.Void{Version: p2.Version, Above: true}).Append(nil)
	r.Seal()
	m, s := voidOf(t, 2, p2, r)
	s.ended()
	s.asks()
	if v, err := m.Result(); v != r.Version || err != nil {
		t.Errorf("%v, %v", v, err)
	}
}

// TestVoidAgainBelowTheHorizon: what takes the place of old content has its time, so the
// version is below the history that is kept at once, and may be reclaimed.
func TestVoidAgainBelowTheHorizon(t *testing.T) {
	r := rec(record.OpRetract, 3, "")
	r.Meta = (&record.Void{Version: p2.Version, Above: true}).Append(nil)
	r.Seal()
	for _, log := range [][]record.Record{{p2, r}, {r}} {
		m := NewVoid(config(), name, p2.Version)
		s := begin(t, m)
		s.asks("query 1", "query 2")
		s.state("query 1", replicaStateOf(log...))
		s.state("query 2", replicaStateOf(log...))
		s.asks("log 1", "log 2")
		s.since = r.Version
		s.page("log 1", false, log...)
		s.page("log 2", false, r)
		s.ended()
		if v, err := m.Result(); v != r.Version || err != nil {
			t.Errorf("%v, %v", v, err)
		}
	}
}

// TestVoidReadsAgain: the log has more than was resolved, which must be written back
// before it is taken for current. That has an end.
func TestVoidReadsAgain(t *testing.T) {
	m := NewVoid(config(), name, at(1))
	s := begin(t, m)
	for try := 1; try <= maxVoidTries; try++ {
		s.going()
		s.asks("query 1", "query 2")
		s.state("query 1", replicaStateOf(p1))
		s.state("query 2", replicaStateOf(p1))
		s.asks("log 1", "log 2")
		s.page("log 1", false, p1, p2)
		s.page("log 2", false, p1)
	}
	_, err := m.Result()
	s.failed(err, foci.Busy)
}

// TestVoidWithoutQuorum: nothing was stored in any stage before the last.
func TestVoidWithoutQuorum(t *testing.T) {
	m, s := voidOf(t, 2, p1, p2)
	s.asks("fetch 1")
	for _, g := range []string{"fetch 1", "fetch 2", "fetch 3"} {
		s.fails(g, foci.Unreachable)
	}
	_, err := m.Result()
	s.failed(err, foci.NoQuorum)
	if !m.Idle() {
		t.Error("it is not idle")
	}

	m, s = voidOf(t, 1, p1)
	s.asks("store 1", "store 2", "store 3")
	s.passes(deadline)
	_, err = m.Result()
	s.failed(err, foci.OutcomeUnknown)
}

// TestVoidOfANewLayout: the stage begins again, and those after it are by the new one.
func TestVoidOfANewLayout(t *testing.T) {
	m := NewVoid(config(), name, at(1))
	s := begin(t, m)
	s.asks("query 1", "query 2")
	s.state("query 1", replicaStateOf(p1))
	s.answer("query 2", Answer{Err: foci.Errorf(foci.StaleLayout, "old"), Epoch: 2})
	s.epoch = 2
	s.take(m.Replan(s.now, Plan{Epoch: 2, Groups: []foci.Group{1, 2, 3}}))
	s.asks("query 1", "query 2")
	s.state("query 1", replicaStateOf(p1))
	s.state("query 2", replicaStateOf(p1))
	s.asks("log 1", "log 2")
	s.page("log 1", false, p1)
	s.page("log 2", false, p1)
	s.stored()
}
