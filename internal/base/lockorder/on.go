//go:build invariants

package lockorder

import (
	"slices"
	"sync"

	"github.com/petermattis/goid"

	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/core/invariant"
)

// Mutex is a mutex with rank R in the lock order. The zero value is unlocked.
type Mutex[R Rank] struct{ mu sync.Mutex }

// Lock locks m. It panics unless m ranks after every mutex that the goroutine already holds.
func (m *Mutex[R]) Lock() {
	var r R
	held.enter(r)
	m.mu.Lock()
}

// Unlock unlocks m.
func (m *Mutex[R]) Unlock() {
	var r R
	held.leave(r)
	m.mu.Unlock()
}

// WaitMutex is a [wait.Mutex] with rank R in the lock order.
type WaitMutex[R Rank] struct{ mu wait.Mutex }

// Lock is like [Mutex.Lock].
func (m *WaitMutex[R]) Lock() {
	var r R
	held.enter(r)
	m.mu.Lock()
}

// Unlock unlocks m.
func (m *WaitMutex[R]) Unlock() {
	var r R
	held.leave(r)
	m.mu.Unlock()
}

// held records the mutexes that each goroutine holds or is waiting for.
var held = holders{by: map[int64][]Rank{}}

type holders struct {
	mu sync.Mutex
	by map[int64][]Rank // by goroutine; guarded by mu
}

func (h *holders) enter(r Rank) {
	id := goid.Get()
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, outer := range h.by[id] {
		invariant.Check(outer.rank() < r.rank(), "%T is locked while %T is held", r, outer)
	}
	h.by[id] = append(h.by[id], r)
}

func (h *holders) leave(r Rank) {
	id := goid.Get()
	h.mu.Lock()
	defer h.mu.Unlock()
	all := h.by[id]
	i := slices.Index(all, r)
	invariant.Check(i >= 0, "%T is unlocked by a goroutine that does not hold it", r)
	if all = slices.Delete(all, i, i+1); len(all) == 0 {
		delete(h.by, id)
		return
	}
	h.by[id] = all
}
