package transfer

import (
	"io"
	"os"
	"sync/atomic"
)

// Progress counts content while it passes, for a user who waits.
type Progress struct {
	size, moved atomic.Int64
}

// Size is how many bytes the files have that were begun.
func (p *Progress) Size() int64 { return p.size.Load() }

// Moved is how many of these have passed.
func (p *Progress) Moved() int64 { return p.moved.Load() }

// Watched returns the objects of [Through] or [Describing], which then count what they move.
func Watched(o Objects, p *Progress) Objects {
	if s, ok := o.(session); ok {
		s.progress = p
		return s
	}
	return o
}

// passing is one file. It may be read in any order, and parts of it again.
type passing struct {
	of   *Progress
	file *os.File
	size int64
	at   atomic.Int64 // the farthest that was reached
}

func (p *Progress) begin(file *os.File, size int64) *passing {
	p.size.Add(size)
	return &passing{of: p, file: file, size: size}
}

// end takes back what did not count, as the file may be tried again.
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

// reader is the content of the file, which the client can read again.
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
