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

	warmingSize = 7 * 8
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
}

// ServeWarm handles an ioctl of a mount whose cache may be nil. It calls warm for a valid request.
func (c *Cache) ServeWarm(command uint32, in, out []byte, warm func(*Warming) error) error {
	var w Warming
	_, err := binary.Decode(in, binary.NativeEndian, &w)
	switch {
	case command != WarmCommand:
		return syscall.ENOTTY
	case c == nil:
		return syscall.ENODEV
	case err != nil || len(out) < warmingSize || w.Offset < 0 || w.Offset%WarmStep != 0:
		return syscall.EINVAL
	}
	room := usable(c.opts.Size)
	w = Warming{Offset: w.Offset, Capacity: room - room/evictionShare}
	if err := warm(&w); err != nil {
		return err
	}
	_, err = binary.Encode(out, binary.NativeEndian, &w)
	return err
}

// An eviction deletes at least 1/evictionShare of the bytes that it has listed.
const evictionShare = 20

// Probe reports whether the cache has the content from start to the offset need. If so, it counts the content in w.
func (c *Cache) Probe(w *Warming, key Key, start, need int) bool {
	_, end := Align(start, need)
	data := c.Get(key, start, need, end)
	if data == nil {
		return false
	}
	defer data.Free()
	w.Present += int64(len(data.B))
	w.Space += spaceFor(len(data.B))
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
