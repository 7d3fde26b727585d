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

// WithProgress returns a copy of o that reports to p. The argument o must come from [ForSession] or
// [WithMeta]; any other value is returned unchanged.
func WithProgress(o Objects, p *Progress) Objects {
	if s, ok := o.(session); ok {
		s.progress = p
		return s
	}
	return o
}

// fileProgress tracks the progress of one file, which may be read out of order or repeatedly.
type fileProgress struct {
	total     *Progress
	file      *os.File
	size      int64
	maxOffset atomic.Int64 // highest offset reached so far
}

func (p *Progress) begin(file *os.File, size int64) *fileProgress {
	p.size.Add(size)
	return &fileProgress{total: p, file: file, size: size}
}

// end subtracts a failed file from the totals, because the file may be retried.
func (f *fileProgress) end(err error) {
	if err != nil {
		f.total.size.Add(-f.size)
		f.total.moved.Add(-f.maxOffset.Load())
	}
}

func (f *fileProgress) reach(end int64) {
	for at := f.maxOffset.Load(); end > at; at = f.maxOffset.Load() {
		if f.maxOffset.CompareAndSwap(at, end) {
			f.total.moved.Add(end - at)
		}
	}
}

// reader returns the file's content in a form that the client can read more than once.
func (f *fileProgress) reader() io.Reader { return io.NewSectionReader(f, 0, f.size) }

// ReadAt implements io.ReaderAt.
func (f *fileProgress) ReadAt(b []byte, off int64) (int, error) {
	n, err := f.file.ReadAt(b, off)
	f.reach(off + int64(n))
	return n, err
}

// Write implements io.Writer.
func (f *fileProgress) Write(b []byte) (int, error) {
	n, err := f.file.Write(b)
	f.reach(f.maxOffset.Load() + int64(n))
	return n, err
}
