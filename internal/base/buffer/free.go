package buffer

import (
	"sync"
	"time"
)

const (
	// MaxFree limits the bytes in the free lists. It is enough for a few concurrent
	// transfers of the largest records.
	MaxFree = 32 << 20

	// trimEvery is how long a free buffer may go unused before it is dropped.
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
	idle int // minimum length of free since the last trim: that many went unused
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

// Trim releases large buffers that have been unused for several seconds to the
// garbage collector. It is cheap; call it periodically.
func Trim() { long.trim(time.Now()) }

// Drop returns all free long buffers to the collector.
func Drop() { long.drop() }
