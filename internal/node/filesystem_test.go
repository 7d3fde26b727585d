package node_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/testing/storetest"
)

// withFileSystem returns a node whose bucket "home" holds a file system.
func withFileSystem(t *testing.T) *guarded {
	t.Helper()
	g := guard(t)
	next, err := g.layout.EditBuckets().CreateFileSystem("home", nil)
	if err == nil {
		err = g.node.Adopt(next)
	}
	if err != nil {
		t.Fatal(err)
	}
	g.layout = next
	return g
}

// The replica itself must refuse the writes, because older clients do not know the mark.
func TestReplicaGuardsFileSystem(t *testing.T) {
	t.Parallel()
	g := withFileSystem(t)
	g.become(t, "*=rw,admin", 3)
	confirmation := (&record.Lineage{Of: record.State{Newest: foci.Version{Time: 1, Nonce: 1}}}).Append(nil)
	change := new(record.Lineage).Append(nil)
	for name, c := range map[string]struct {
		op       record.Op
		meta     []byte
		access   wire.Access
		repair   bool
		accepted bool
	}{
		"put":               {op: record.OpPut},
		"append":            {op: record.OpAppend},
		"remove":            {op: record.OpRemove},
		"swap":              {op: record.OpSwap, meta: change},
		"clear":             {op: record.OpClear, meta: change},
		"own put":           {op: record.OpPut, access: wire.AccessData, accepted: true},
		"repair":            {op: record.OpPut, repair: true, accepted: true},
		"confirmed content": {op: record.OpSwap, meta: confirmation, accepted: true},
		"confirmed absence": {op: record.OpClear, meta: confirmation, accepted: true},
	} {
		s := g.store("home", name)
		r := storetest.Record(c.op, name, s.Record.Version.Time, nil, c.meta)
		r.Name, r.ID = s.Record.Name, s.Record.ID
		s.Record, s.Access, s.Repair = r, c.access, c.repair
		if _, err := call(t, g.link, s); c.accepted && err != nil || !c.accepted && !errors.Is(err, foci.ErrFileSystem) {
			t.Errorf("%s: %v", name, err)
		}
	}
	g.allowed(t, g.store("photos", "other"))
}

// A backup by an older client would copy a file system while it changes, and would lose its mark.
func TestOldBackupIsRefusedWithFileSystems(t *testing.T) {
	t.Parallel()
	g := withFileSystem(t)
	for protocol, refused := range map[uint16]bool{3: true, 4: false} {
		g.become(t, "*=rw,admin", protocol)
		target := wire.Target{Epoch: g.layout.Epoch, Group: 1, Backend: g.layout.Backends[0].ID}
		_, err := call(t, g.link, &wire.Pull{Target: target, IDs: []foci.ID{g.query("music", "key").ID}, Part: wire.PullAll})
		if refused && !errors.Is(err, foci.Invalid) || !refused && err != nil {
			t.Errorf("protocol %d: %v", protocol, err)
		}
	}
}

func TestFormat2RefusesOlderClients(t *testing.T) {
	t.Parallel()
	g := withFileSystem(t)
	store := func() *wire.Store {
		s := g.store("home", "page")
		s.Access = wire.AccessData
		return s
	}
	g.become(t, "*=rw,admin", 6)
	g.allowed(t, store())
	delayed := store()
	next, err := g.layout.EditBuckets().SetBucket(&layout.BucketChange{Name: "home", FileSystemFormat: 2})
	if err == nil {
		err = g.node.Adopt(next)
	}
	if err != nil {
		t.Fatal(err)
	}
	g.layout = next
	if _, err := call(t, g.link, delayed); !errors.Is(err, foci.StaleLayout) {
		t.Errorf("a write from before the change: %v", err)
	}
	q := g.query("home", "page")
	pull := &wire.Pull{Target: q.Target, IDs: []foci.ID{q.ID}, Part: wire.PullAll}
	pull.Backend = next.Backends[0].ID
	for _, m := range []codec.Message{
		store(), q, g.query("home", "missing"), pull,
		&wire.Fetch{Target: q.Target, ID: q.ID, Scope: q.Scope},
		&wire.Prepare{Target: q.Target, ID: q.ID, Scope: q.Scope, Ballot: delayed.Record.Version},
	} {
		if _, err := call(t, g.link, m); !errors.Is(err, foci.Denied) || !strings.Contains(err.Error(), "format 2") {
			t.Errorf("%T: %v", m, err)
		}
	}
	g.allowed(t, g.store("photos", "other"))
	g.become(t, "*=rw,admin", 7)
	g.allowed(t, store())
	g.allowed(t, q)
}
