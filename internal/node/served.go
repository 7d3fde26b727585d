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

// served is the backends that this node serves. It is read without a lock.
type served struct {
	all     atomic.Pointer[map[foci.BackendID]opened]
	refused atomic.Pointer[map[foci.BackendID]refused]
	mu      sync.Mutex // held while they change, and the node's identity with them
}

// refused is a backend of the layout that this node does not serve.
type refused struct {
	why     error
	dir     string // "": it has none
	emptied bool   // the directory is empty or gone: [Node.beginAnew] can begin with another one
}

// refusal says why a backend of the layout is not served; its why is nil if that is not known.
func (s *served) refusal(id foci.BackendID) refused { return s.refusals()[id] }

// refusals is all of them. It must not be changed.
func (s *served) refusals() map[foci.BackendID]refused {
	if all := s.refused.Load(); all != nil {
		return *all
	}
	return nil
}

// opened is an open backend and where it is.
type opened struct {
	*store.Backend
	dir   string
	disk  *diskwatch.Disk
	cache *statsCache
}

// find returns a backend; its Backend is nil if this node does not serve it.
func (s *served) find(id foci.BackendID) opened { return s.list()[id] }

// list is all backends. It must not be changed.
func (s *served) list() map[foci.BackendID]opened {
	if all := s.all.Load(); all != nil {
		return *all
	}
	return nil
}

// add adds a backend. The caller holds mu, unless nobody else knows the node yet.
func (s *served) add(id foci.BackendID, b opened) {
	all := maps.Clone(s.list())
	if all == nil {
		all = map[foci.BackendID]opened{}
	}
	all[id] = b
	s.all.Store(&all)
}

// retire closes a backend that the layout does not have any more. Its directory stays, for
// the administrator to remove.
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
			n.log.Warn("a backend that has left the layout is not closed well", "backend", id.Short(), "dir", b.dir, "err", err)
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
