package buffer

import (
	"sync"
	"time"
)

const (
	// MaxFree is how many bytes of long buffers may be free in a process: what a few
	// transfers of the longest records at a time use.
	MaxFree = 32 << 20

	// trimEvery is the time in which a free buffer must be needed, or is returned.
	trimEvery = 5 * time.Second
)

// long are the free buffers of the long classes.
var long freeLists

// freeLists are lists of free buffers, of which the last freed is taken first.
type freeLists struct {
	mu sync.Mutex

	// Guarded by mu.
	classes [len(sizes)]freeList
	bytes   int64
	trimmed time.Time
}

type freeList struct {
	free []*Buffer
	idle int // fewest that were free since the last trim: so many were not needed
}

func (l *freeLists) take(class int) *Buffer {
	l.mu.Lock()
	defer l.mu.Unlock()
	c := &l.classes[class]
	last := len(c.free) - 1
	if last < 0 {
		return nil
	}
	v := c.free[last]
	c.free[last] = nil
	c.free = c.free[:last]
	c.idle = min(c.idle, last)
	l.bytes -= int64(sizes[class])
	return v
}

// give adds a buffer, unless too many bytes are free.
func (l *freeLists) give(v *Buffer) {
	l.mu.Lock()
	defer l.mu.Unlock()
	size := int64(sizes[v.class])
	if l.bytes+size > MaxFree {
		return
	}
	l.bytes += size
	c := &l.classes[v.class]
	c.free = append(c.free, v)
}

// trim drops the buffers that were free all the time since the last trim.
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

// Trim returns long buffers that were not needed for some seconds to the collector. A
// process that uses buffers calls it now and then; it costs next to nothing.
func Trim() { long.trim(time.Now()) }

// Drop returns all free long buffers to the collector.
func Drop() { long.drop() }
