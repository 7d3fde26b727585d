package frame

import (
	"io"
	"net"

	"github.com/foci-store/foci/internal/base/buffer"
	"github.com/foci-store/foci/internal/transport/nowait"
)

// Reader reads frames from a connection. Small frames go through a buffer, so
// that one system call reads many of them. Long payloads are read directly into
// their destination. An idle Reader holds no pooled buffer.
type Reader struct {
	src       io.Reader
	bare      *bareReader // used instead of src on a plain TCP connection
	headerBuf [HeaderSize]byte
	pool      *buffer.Buffer // backs buf; nil if buf is nil or points into the array f.headerBuf
	buf       []byte
	r, w      int
	size      int  // size of the next buffer; grows while reads fill the buffer
	long      bool // the last payload was long, so the next probably is too
}

const (
	// peekLong is how many bytes are read ahead between long payloads. A larger value would copy more
	// buffered bytes, and a smaller value would need more reads.
	peekLong = 1 << 10

	// A reader begins with a small buffer and grows it while reads fill it.
	minRead = 1 << 10
	maxRead = 64 << 10
)

// NewReader returns a reader of the frames that come from src.
func NewReader(src io.Reader) *Reader {
	f := &Reader{src: src, size: minRead}
	if tcp, ok := src.(*net.TCPConn); ok {
		f.src, f.bare = nowait.Wrap(tcp), newBareReader(tcp)
	}
	return f
}

// Header reads the next header.
func (f *Reader) Header(h *Header) error {
	b, err := f.peek(HeaderSize)
	if err != nil {
		return err
	}
	f.r += HeaderSize
	return ParseHeader(b, h)
}

// peek returns the next n bytes, at most maxRead, without consuming them. They
// are valid until the next call.
func (f *Reader) peek(n int) ([]byte, error) {
	for f.w-f.r < n {
		if err := f.fill(n); err != nil {
			if f.w > f.r && err == io.EOF {
				err = io.ErrUnexpectedEOF
			}
			f.releaseBuffer()
			return nil, err
		}
	}
	return f.buf[f.r : f.r+n], nil
}

// fill performs one read, after making room in the buffer for a total of n bytes.
func (f *Reader) fill(n int) error {
	if f.r == f.w {
		f.r, f.w = 0, 0
		if f.bare != nil {
			return f.awaitData(n)
		}
		f.releaseBuffer()
		f.buf = f.headerBuf[:]
		if n <= len(f.headerBuf) {
			return f.read(len(f.headerBuf))
		}
	}
	if n > len(f.buf) || f.r > 0 {
		f.compact(n)
	}
	limit := len(f.buf)
	if f.long {
		limit = max(n, min(peekLong, limit))
	}
	return f.read(limit)
}

// awaitData waits until the connection is readable and reads once. It holds no buffer while it
// waits, so that idle connections use little memory.
func (f *Reader) awaitData(n int) error {
	limit := max(n, f.size)
	if f.long {
		limit = max(n, peekLong)
	}
	if f.pool != nil && len(f.buf) < limit {
		f.releaseBuffer()
	}
	pool, got, err := f.bare.wait(f.pool, limit)
	f.pool, f.buf, f.w = pool, nil, got
	if pool != nil {
		f.buf = pool.B
	}
	f.size = readSize(f.size, got)
	return err
}

// read reads once, filling the buffer no further than the given offset.
func (f *Reader) read(limit int) error {
	got, err := f.src.Read(f.buf[f.w:limit])
	f.w += got
	if f.pool != nil && got == limit {
		f.size = min(4*f.size, maxRead)
	}
	if got > 0 {
		return nil
	}
	if err == nil {
		err = io.ErrNoProgress
	}
	return err
}

// readSize returns the size of the next read, given how many bytes the last read asked for and how
// many it got. The size grows while reads fill the buffer.
func readSize(size, got int) int {
	switch {
	case got >= size:
		return min(4*size, maxRead)
	case got < minRead:
		return minRead
	}
	return size
}

// compact moves the unread bytes to the start of a buffer that can hold n bytes.
func (f *Reader) compact(n int) {
	if len(f.buf) < n || f.pool == nil {
		v := buffer.New(max(n, f.size))
		copy(v.B, f.buf[f.r:f.w])
		f.pool.Free()
		f.pool, f.buf = v, v.B
	} else {
		copy(f.buf, f.buf[f.r:f.w])
	}
	f.r, f.w = 0, f.w-f.r
}

// releaseBuffer returns the buffer to its pool.
func (f *Reader) releaseBuffer() {
	f.pool.Free()
	f.pool, f.buf, f.r, f.w = nil, nil, 0, 0
}

// Small reads n payload bytes, which must fit in the buffer. They are valid
// until the next call.
func (f *Reader) Small(n int) ([]byte, error) {
	b, err := f.peek(n)
	if err == nil {
		f.r += n
	}
	return b, err
}

// Full fills dst with payload bytes.
func (f *Reader) Full(dst []byte) error {
	f.long = len(dst) > maxRead/4
	n := copy(dst, f.buf[f.r:f.w])
	f.r += n
	if n == len(dst) {
		return nil
	}
	_, err := io.ReadFull(f.src, dst[n:])
	if err == io.EOF {
		err = io.ErrUnexpectedEOF
	}
	return err
}

// Skip discards n payload bytes.
func (f *Reader) Skip(n int) error {
	for n > 0 {
		k := min(n, minRead)
		if have := f.w - f.r; have > 0 {
			k = min(n, have)
		}
		if _, err := f.Small(k); err != nil {
			return err
		}
		n -= k
	}
	return nil
}
