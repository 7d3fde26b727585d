package objectlock

import (
	"slices"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// stalled is a machine that pauses before its first prepare request, and calls the function meanwhile.
type stalled struct {
	*Machine
	meanwhile func()
}

func (s *stalled) Answer(now time.Duration, id quorum.RequestID, a quorum.Answer) quorum.Out {
	out := s.Machine.Answer(now, id, a)
	isPrepare := func(ask quorum.Ask) bool { _, is := ask.Msg.(*wire.Prepare); return is }
	if f := s.meanwhile; f != nil && slices.ContainsFunc(out.Asks, isPrepare) {
		s.meanwhile, out.Asks = nil, slices.Clone(out.Asks)
		f()
	}
	return out
}

// TestFirstLockOfARemovedVersion pauses a first lock after it has found the version and no lock record.
func TestFirstLockOfARemovedVersion(t *testing.T) {
	w := newWorld(1)
	must := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	var id foci.Version
	w.put("older than the lock", record.Lock{}, func(v foci.Version, err error) { id = v; must(err) })
	w.settle()
	w.setting.Enabled = true
	w.put("newer", record.Lock{}, func(_ foci.Version, err error) { must(err) })
	w.settle()

	cfg := w.config()
	cfg.Deadline, cfg.Hedge = time.Hour, time.Hour
	q := wire.ObjectLock{Name: objectName, Version: id, Action: wire.SetLegalHold, Lock: record.Lock{Hold: record.HoldOn}}
	m := &stalled{Machine: NewChange(cfg, Change{ObjectLock: &q})}
	m.meanwhile = func() {
		others := w.events
		w.events = nil
		w.delete(id, false, must)
		w.settle()
		w.removeLock(id, must)
		w.settle()
		for _, e := range others {
			w.after(max(e.at-w.now, 0), e.run)
		}
	}
	w.run(m, true, func() {})
	w.settle()
	if _, err := m.Result(); m.meanwhile != nil || foci.KindOf(err) != foci.NotFound {
		t.Errorf("got %v, want NotFound", err)
	}
}

// TestInsertionWaitsForTheRemoval inserts a deleted version whose erasure the replica does not check.
func TestInsertionWaitsForTheRemoval(t *testing.T) {
	w := newWorld(1)
	must := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	var id foci.Version
	w.setting.Enabled = true
	w.put("deleted", record.Lock{}, func(v foci.Version, err error) { id = v; must(err) })
	w.settle()
	w.delete(id, false, must)
	w.settle()
	admit := func() error {
		m := NewAdmit(w.config(), Admission{Store: &wire.Store{Record: restated(id, id.Next(), true), Adds: true}, Setting: w.setting})
		w.run(m, true, func() {})
		w.settle()
		return m.Err()
	}
	if err := admit(); foci.KindOf(err) != foci.Gone {
		t.Errorf("with a released lock record: got %v, want Gone", err)
	}
	w.removeLock(id, must)
	w.settle()
	must(admit())
}

func FuzzParseKey(f *testing.F) {
	f.Add(RecordName(objectName, foci.Version{Time: 5, Nonce: 7}).Key)
	f.Fuzz(func(t *testing.T, key string) {
		if _, _, ok := ParseKey(key); ok && len(key) != len(RecordName(objectName, foci.Version{}).Key) {
			t.Errorf("%q is accepted", key)
		}
	})
}
