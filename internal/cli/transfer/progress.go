package transfer

import (
	"io"
	"os"
	"sync/atomic"
)

// Progress counts transferred bytes for a progress display.
type Progress struct {
	size, moved atomic.Int64
}

// Size returns the total size of the files whose transfer has started.
func (p *Progress) Size() int64 { return p.size.Load() }

// Moved returns the number of bytes transferred.
func (p *Progress) Moved() int64 { return p.moved.Load() }

// Watched returns a copy of o that reports to p. The argument o must come from [Through] or
// [Describing]; any other value is returned unchanged.
func Watched(o Objects, p *Progress) Objects {
	if s, ok := o.(session); ok {
		s.progress = p
		return s
	}
	return o
}

// passing tracks the progress of one file, which may be read out of order or repeatedly.
type passing struct {
	of   *Progress
	file *os.File
	size int64
	at   atomic.Int64 // highest offset reached so far
}

func (p *Progress) begin(file *os.File, size int64) *passing {
	p.size.Add(size)
	return &passing{of: p, file: file, size: size}
}

// end subtracts a failed file from the totals, because the file may be retried.
func (f *passing) end(err error) {
	if err != nil {
		f.of.size.Add(-f.size)
		f.of.moved.Add(-f.at.Load())
	}
}

func (f *passing) reach(end int64) {
	for at := f.at.Load(); end > at; at = f.at.Load() {
		if f.at.CompareAndSwap(at, end) {
			f.of.moved.Add(end - at)
		}
	}
}

// reader returns the file's content in a form that the client can read more than once.
func (f *passing) reader() io.Reader { return io.NewSectionReader(f, 0, f.size) }

// ReadAt implements io.ReaderAt.
func (f *passing) ReadAt(b []byte, off int64) (int, error) {
	n, err := f.file.ReadAt(b, off)
	f.reach(off + int64(n))
	return n, err
}

// Write implements io.Writer.
func (f *passing) Write(b []byte) (int, error) {
	n, err := f.file.Write(b)
	f.reach(f.at.Load() + int64(n))
	return n, err
}
