package node

import (
	"maps"
	"sync/atomic"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/storage/store"
)

// backendTable lists the backends that a node serves or refuses. The maps are copied on write, so readers need no lock.
// Writers hold backendSet.mu.
type backendTable struct {
	all     atomic.Pointer[map[foci.BackendID]servedBackend]
	refused atomic.Pointer[map[foci.BackendID]refusedBackend]
}

// find returns a backend; its Backend is nil if this node does not serve it.
func (t *backendTable) find(id foci.BackendID) servedBackend { return t.list()[id] }

// list returns all served backends. The caller must not modify the map.
func (t *backendTable) list() map[foci.BackendID]servedBackend {
	if all := t.all.Load(); all != nil {
		return *all
	}
	return nil
}

// add adds a backend.
func (t *backendTable) add(id foci.BackendID, b servedBackend) {
	all := maps.Clone(t.list())
	if all == nil {
		all = map[foci.BackendID]servedBackend{}
	}
	all[id] = b
	t.all.Store(&all)
}

// remove stops passing requests to a backend.
func (t *backendTable) remove(id foci.BackendID) {
	all := maps.Clone(t.list())
	delete(all, id)
	t.all.Store(&all)
}

// refusal returns why a backend of the layout is not served. Its why field is nil if no reason is
// known.
func (t *backendTable) refusal(id foci.BackendID) refusedBackend { return t.refusals()[id] }

// refusals returns all refused backends. The caller must not modify the map.
func (t *backendTable) refusals() map[foci.BackendID]refusedBackend {
	if all := t.refused.Load(); all != nil {
		return *all
	}
	return nil
}

// setRefusal records why a backend is not served.
func (t *backendTable) setRefusal(id foci.BackendID, r refusedBackend) {
	all := map[foci.BackendID]refusedBackend{}
	maps.Copy(all, t.refusals())
	all[id] = r
	t.refused.Store(&all)
}

// clearRefusal removes the refusal of a backend that is served.
func (t *backendTable) clearRefusal(id foci.BackendID) {
	left := maps.Clone(t.refusals())
	delete(left, id)
	t.refused.Store(&left)
}

func (t *backendTable) stores() map[foci.BackendID]*store.Backend {
	all := map[foci.BackendID]*store.Backend{}
	for id, b := range t.list() {
		all[id] = b.Backend
	}
	return all
}

// dirs returns the directories of the backends that are served or being opened.
func (t *backendTable) dirs() map[foci.BackendID]string {
	all := map[foci.BackendID]string{}
	for id, r := range t.refusals() {
		if r.opening != nil {
			all[id] = r.dir
		}
	}
	for id, b := range t.list() {
		all[id] = b.dir
	}
	return all
}

// onDisk is [diskwatch.Disk.Run] for a backend's disk.
func (t *backendTable) onDisk(id foci.BackendID, f func()) error {
	b := t.find(id)
	if b.Backend == nil {
		return foci.Errorf(foci.NotReady, "backend %s is not served by this node", id.Short())
	}
	return b.disk.Run(f)
}
