package objectlock

import (
	"slices"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/core/versioning"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// crashing is a client that stops before it sends a Keep fact.
type crashing struct{ quorum.Machine }

func (c crashing) Answer(now time.Duration, id quorum.RequestID, a quorum.Answer) quorum.Out {
	out := c.Machine.Answer(now, id, a)
	out.Asks = slices.DeleteFunc(out.Asks, func(ask quorum.Ask) bool {
		s, ok := ask.Msg.(*wire.Store)
		return ok && s.Record.Op == record.OpKeep
	})
	return out
}

// Each upload of a large version has other chunks. A second upload would prevent the version's lock forever.
func TestInterruptedInsertionCanBeLocked(t *testing.T) {
	w := newWorld(1)
	w.setting.Enabled = true
	must := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	w.put("newer", record.Lock{}, func(_ foci.Version, err error) { must(err) })
	w.settle()
	id := foci.Version{Time: 5, Nonce: 1}
	v := versioning.Import{Record: sealed(record.OpPut, foci.Version{}, nil, "upload 1"), ID: id, Written: id}
	w.run(crashing{versioning.NewInsert(w.config(), objectName, v)}, false, func() {})
	w.settle()

	v.Record.Op = 0 // The client looks for the version before it uploads the content.
	runVersioning(w, versioning.NewInsert(w.config(), objectName, v), func(present bool, err error) {
		if must(err); !present {
			w.insert(id, "upload 2", must)
		}
	})
	w.settle()
	w.change(wire.ObjectLock{Version: id, Action: wire.SetLegalHold, Lock: record.Lock{Hold: record.HoldOn}}, true, must)
	w.settle()
}

// A destroyed tombstone or an outbid put can leave a floor on one replica. Repair would spread that floor.
func TestInsertionFindsTheFloorOfOneReplica(t *testing.T) {
	for seed := range uint64(10) {
		w, floor := newWorld(seed), record.Erasure{ID: foci.Version{Time: 9}, AndOlder: true}
		if seed%2 == 0 {
			w.watermark.Version = floor.ID
		} else { // The floor lies at a tombstone.
			tombstone := sealed(record.OpEmpty, floor.ID, new(record.VersionHeader).Append(new(record.Lineage).Append(nil)), "")
			for i := range w.replicas {
				w.store(&w.replicas[i], &wire.Store{Record: tombstone})
			}
		}
		if _, err := w.replicas[0].log(objectID).Add(floor.Record(objectID, objectName)); err != nil {
			t.Fatal(err)
		}
		var got error
		w.insert(foci.Version{Time: 5, Nonce: 1}, "content", func(err error) { got = err })
		if w.settle(); foci.KindOf(got) != foci.Gone {
			t.Errorf("seed %d: got %v, want Gone", seed, got)
		}
	}
}

// Releases before 0.5.0 have stored lock records without metadata.
func TestOldLockRecordHasNoSubject(t *testing.T) {
	if key, id, ok := Subject(nil); ok {
		t.Errorf("the subject is version %v of %q", id, key)
	}
}
