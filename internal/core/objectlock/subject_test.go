package objectlock

import (
	"bytes"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

func TestEveryLockRecordNamesItsVersion(t *testing.T) {
	w := newWorld(1)
	w.setting.Enabled = true
	var id foci.Version
	w.put("a", record.Lock{}, func(v foci.Version, _ error) { id = v })
	w.settle()
	for _, hold := range []record.Lock{{Hold: record.HoldOn}, {Hold: record.HoldOff}} {
		w.change(wire.ObjectLock{Version: id, Action: wire.SetLegalHold, Lock: hold}, true, func(error) {})
		w.settle()
	}
	w.delete(id, false, func(error) {})
	w.settle()
	log := w.replicas[0].log(foci.ObjectID(RecordName(objectName, id))).From(foci.Version{})
	for _, r := range log {
		if key, got, ok := Subject(record.ContentMeta(r.Op, r.Meta)); !r.Op.IsTombstone() && (!ok || key != objectName.Key || got != id) {
			t.Errorf("a %v names %q, %v, %v", r.Op, key, got, ok)
		}
	}
	if len(log) < 4 {
		t.Errorf("the lock record was written %d times, want at least 4", len(log))
	}
}

func FuzzSubject(f *testing.F) {
	f.Add([]byte(nil))
	f.Add(subjectMeta("key", foci.Version{Time: 1, Nonce: 2}))
	f.Fuzz(func(t *testing.T, meta []byte) {
		if key, id, ok := Subject(meta); ok && !bytes.Equal(subjectMeta(key, id), meta) {
			t.Errorf("%x names %q, %v", meta, key, id)
		}
	})
}
