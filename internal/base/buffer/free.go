package buffer

import (
	"sync"
	"time"
	"weak"
)

const (
	// MaxFree limits the bytes in the free lists. It is enough for a few concurrent
	// transfers of the largest records.
	MaxFree = 32 << 20

	// trimEvery is how long a free buffer may go unused before it is dropped.
	trimEvery = 5 * time.Second
)

// largeBuffers holds the free buffers of the large size classes.
var largeBuffers freeLists

// freeLists holds one list of free buffers per size class. The most recently freed buffer is reused
// first.
type freeLists struct {
	mu sync.Mutex

	// Guarded by mu.
	classes [len(sizes)]freeList
	bytes   int64
	trimmed time.Time
}

type freeList struct {
	free []*Buffer
	idle int // number of buffers that no caller has taken since the last trim

	// surplus holds the buffers that exceeded MaxFree. The next garbage collection frees them. Until then they can be
	// reused, which saves the page faults and the clearing of new memory.
	surplus []weak.Pointer[Buffer]
}

// takeSurplus returns a surplus buffer that has not been collected, or nil if there is none.
func (c *freeList) takeSurplus() (v *Buffer) {
	for v == nil && len(c.surplus) > 0 {
		last := len(c.surplus) - 1
		v, c.surplus = c.surplus[last].Value(), c.surplus[:last]
	}
	return v
}

func (l *freeLists) take(class int) *Buffer {
	l.mu.Lock()
	defer l.mu.Unlock()
	c := &l.classes[class]
	last := len(c.free) - 1
	if last < 0 {
		return c.takeSurplus()
	}
	v := c.free[last]
	c.free[last] = nil
	c.free = c.free[:last]
	c.idle = min(c.idle, last)
	l.bytes -= int64(sizes[class])
	return v
}

// give adds a buffer to its free list. If the lists would then exceed MaxFree bytes, the buffer becomes surplus.
func (l *freeLists) give(v *Buffer) {
	l.mu.Lock()
	defer l.mu.Unlock()
	c, size := &l.classes[v.class], int64(sizes[v.class])
	if l.bytes+size > MaxFree {
		c.surplus = append(c.surplus, weak.Make(v))
		return
	}
	l.bytes += size
	c.free = append(c.free, v)
}

// trim drops the buffers that have not been used since the last trim.
func (l *freeLists) trim(now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if passed := now.Sub(l.trimmed); passed >= 0 && passed < trimEvery {
		return
	}
	l.trimmed = now
	for class := range l.classes {
		c := &l.classes[class]
		n := copy(c.free, c.free[c.idle:])
		clear(c.free[n:])
		l.bytes -= int64(c.idle) * int64(sizes[class])
		c.free, c.idle = c.free[:n], n
	}
}

// drop drops all free buffers.
func (l *freeLists) drop() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.classes, l.bytes = [len(sizes)]freeList{}, 0
}

// Trim releases large buffers that have been unused for several seconds to the
// garbage collector. It is cheap; call it periodically.
func Trim() { largeBuffers.trim(time.Now()) }

// Drop releases all free large buffers to the garbage collector.
func Drop() { largeBuffers.drop() }
