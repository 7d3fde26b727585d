package index

import (
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
)

// Memory is the memory budget that the indexes of one disk share. They have one block cache. For their tables and ID
// filters, they together get as much memory as a single index would use. The zero value is ready for use.
type Memory struct {
	users       atomic.Int64
	filterBytes atomic.Int64

	mu    sync.Mutex // mu guards the cache field, and is held while the users counter changes.
	cache any        // cache is a *pebble.Cache while there are users; see [Index].
}

// Join adds a backend. The first backend sets the size of the cache. Call leave after closing the backend's index.
func (m *Memory) Join(cacheBytes int64) (leave func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.users.Add(1) == 1 {
		m.cache = pebble.NewCache(cacheBytes)
	}
	return sync.OnceFunc(func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		if m.users.Add(-1) == 0 {
			m.cache.(*pebble.Cache).Unref()
			m.cache = nil
		}
	})
}

// cacheOf returns a reference to the shared cache, or a new cache if no backend has joined.
func cacheOf(m *Memory, bytes int64) *pebble.Cache {
	m.mu.Lock()
	defer m.mu.Unlock()
	c, isShared := m.cache.(*pebble.Cache)
	if !isShared {
		return pebble.NewCache(bytes)
	}
	c.Ref()
	return c
}

// isTableFull reports whether the active table has used up its share. The caller holds x.mu.
func (x *Index) isTableFull() bool { return x.active.bytes >= x.limit/max(x.memory.users.Load(), 1) }
