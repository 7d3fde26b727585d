package diskcache

import (
	"context"
	"encoding/binary"
	"syscall"
)

const (
	// WarmCommand is the ioctl that makes a mount cache [WarmStep] bytes of an open file. Its argument is a [Warming]
	// in the host's byte order. The number is _IOWR('F', 0xC1, Warming).
	WarmCommand = 0xC000_46C1 | warmingSize<<16
	// WarmStep is the length of the range, and the alignment of its offset.
	WarmStep = MaxEntry

	warmingSize = 9 * 8
	// diskBlock is the unit in which the cache expects a disk to allocate space.
	diskBlock = 4096
)

// Warming is the request and the result of [WarmCommand].
type Warming struct {
	Offset int64 // Offset is the only field that the caller sets.
	// Present counts the bytes that the cache already had, and Fetched counts the bytes that were added.
	Present, Fetched int64
	// Encrypted counts the bytes that were left out because they are encrypted, and Failed counts the bytes that could
	// not be written.
	Encrypted, Failed int64
	// Space estimates the disk space of the range. Capacity is how much space stays in use after an eviction.
	Space, Capacity int64
	// SharedSpace is the space of an entry that holds the range together with other files. SharedID identifies that
	// entry, so that the caller can count the space once.
	SharedSpace, SharedID int64
}

// AddPresent counts an entry with n bytes that the cache already had.
func (w *Warming) AddPresent(n int) {
	w.Present += int64(n)
	w.Space += spaceFor(n)
}

// AddShare counts n bytes of an entry that several files share, given the result of warming that entry.
func (w *Warming) AddShare(n int, key Key, entry *Warming) {
	switch {
	case entry.Failed > 0:
		w.Failed += int64(n)
	case entry.Fetched > 0:
		w.Fetched += int64(n)
	default:
		w.Present += int64(n)
	}
	w.SharedSpace, w.SharedID = entry.Space, int64(binary.BigEndian.Uint64(key[:]))
}

// ServeWarm handles an ioctl of a mount whose cache may be nil. It calls warm for a valid request.
func (c *Cache) ServeWarm(command uint32, in, out []byte, warm func(*Warming) error) error {
	switch {
	case command != WarmCommand:
		return syscall.ENOTTY
	case c == nil:
		return syscall.ENODEV
	case len(in) < warmingSize || len(out) < warmingSize:
		return syscall.EINVAL
	}
	w := Warming{Offset: int64(binary.NativeEndian.Uint64(in))}
	if w.Offset < 0 || w.Offset%WarmStep != 0 {
		return syscall.EINVAL
	}
	// The flush measures the disk's free space, and stores the content that was read when the file was opened. Its error is
	// ignored, because warm then either finds the range in the cache or counts the range as failed.
	_ = c.Flush(c.ctx)
	if err := warm(&w); err != nil {
		return err
	}
	w.Capacity = c.capacity()
	result, err := binary.Append(nil, binary.NativeEndian, &w)
	copy(out, result)
	return err
}

// capacity returns how much space stays in use after an eviction, given the size limit and the disk's free space.
func (c *Cache) capacity() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.room - c.room/evictionShare
}

// An eviction deletes at least 1/evictionShare of the bytes that it has listed.
const evictionShare = 20

// Probe reports whether the cache has the content from the start offset up to the need offset. If so, it counts the
// content in w.
func (c *Cache) Probe(w *Warming, key Key, start, need int) bool {
	_, end := Align(start, need)
	data := c.Get(key, start, need, end)
	if data == nil {
		return false
	}
	defer data.Free()
	w.AddPresent(len(data.B))
	return true
}

// Fill stores content, and counts the content in w.
func (c *Cache) Fill(ctx context.Context, w *Warming, key Key, start int, data []byte) {
	if err := c.Store(ctx, key, start, data); err != nil {
		c.warn(err)
		w.Failed += int64(len(data))
		return
	}
	w.Fetched += int64(len(data))
	w.Space += spaceFor(len(data))
}

// KeepLabel counts the space of a label in w, and stores the label if it has changed.
func (c *Cache) KeepLabel(ctx context.Context, w *Warming, key Key, label []byte, changed bool) {
	w.Space += spaceFor(len(label))
	if changed && c.Store(ctx, key, 0, label) != nil {
		w.Failed += int64(len(label))
	}
}

// spaceFor returns the disk space of a new entry with n bytes of content.
func spaceFor(n int) int64 {
	bytes := n + (n+SlotSize-1)/SlotSize*headerSize
	return int64((bytes + diskBlock - 1) / diskBlock * diskBlock)
}
