package node

import (
	"errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/event"
	"github.com/foci-store/foci/internal/node/diskwatch"
	"github.com/foci-store/foci/internal/storage/store"
)

// served is the set of backends that this node serves. Its maps are copied on write, so readers
// need no lock.
type served struct {
	all     atomic.Pointer[map[foci.BackendID]opened]
	refused atomic.Pointer[map[foci.BackendID]refused]
	mu      sync.Mutex // serializes changes to the maps and to the node's identity
}

// refused is a backend of the layout that this node does not serve.
type refused struct {
	why     error
	dir     string // empty if the backend has no directory
	emptied bool   // the directory is empty or missing, so [Node.beginAnew] can reinitialize it
}

// refusal returns why a backend of the layout is not served. Its why field is nil if no reason is
// known.
func (s *served) refusal(id foci.BackendID) refused { return s.refusals()[id] }

// refusals returns all refused backends. The caller must not modify the map.
func (s *served) refusals() map[foci.BackendID]refused {
	if all := s.refused.Load(); all != nil {
		return *all
	}
	return nil
}

// opened is an open backend with its directory and disk.
type opened struct {
	*store.Backend
	dir   string
	disk  *diskwatch.Disk
	cache *statsCache
}

// find returns a backend; its Backend is nil if this node does not serve it.
func (s *served) find(id foci.BackendID) opened { return s.list()[id] }

// list returns all served backends. The caller must not modify the map.
func (s *served) list() map[foci.BackendID]opened {
	if all := s.all.Load(); all != nil {
		return *all
	}
	return nil
}

// add adds a backend. The caller must hold mu, except during startup, when no other goroutine uses the
// node.
func (s *served) add(id foci.BackendID, b opened) {
	all := maps.Clone(s.list())
	if all == nil {
		all = map[foci.BackendID]opened{}
	}
	all[id] = b
	s.all.Store(&all)
}

// retire closes a backend that has left the layout. Its directory remains for the administrator to
// delete.
func (n *Node) retire(id foci.BackendID) {
	n.served.mu.Lock()
	defer n.served.mu.Unlock()
	all := maps.Clone(n.served.list())
	b, ok := all[id]
	if !ok {
		return
	}
	delete(all, id)
	n.served.all.Store(&all)
	maps.DeleteFunc(n.id.Backends, func(_ string, has foci.BackendID) bool { return has == id })
	n.id.Anew = slices.DeleteFunc(n.id.Anew, func(has foci.BackendID) bool { return has == id })
	saveErr := n.save()
	b.disk.Apply(func() {
		if err := errors.Join(b.Close(), saveErr); err != nil {
			n.log.Warn("cannot cleanly close a backend that has left the layout", "backend", id.Short(), "dir", b.dir, "err", err)
			return
		}
		event.Of(n.log, event.Disk).Info("the backend has left the layout: its directory can be removed", "backend", id.Short(), "dir", b.dir)
	})
	n.tasks.Go(b.disk.Close)
}

func (s *served) backends() map[foci.BackendID]*store.Backend {
	all := map[foci.BackendID]*store.Backend{}
	for id, b := range s.list() {
		all[id] = b.Backend
	}
	return all
}

func (s *served) dirs() map[foci.BackendID]string {
	all := map[foci.BackendID]string{}
	for id, b := range s.list() {
		all[id] = b.dir
	}
	return all
}
