package segment

import (
	"bytes"

	"github.com/foci-store/foci/internal/storage/vfs"
)

const (
	// So many bytes of zeros are written at a time behind short batches: as many as the segment
	// has, within these bounds. Each time costs one slow sync.
	leastZeros = 256 << 10
	mostZeros  = 1 << 20

	// shortBatch is the longest batch for which that is done: for longer ones it costs more
	// to write everything twice than to change the length of the file.
	shortBatch = 128 << 10
)

var zeros [mostZeros]byte

// Ahead writes zeros to where the next short batches will be, up to limit. They then
// overwrite blocks that the file has, and a sync writes these alone, not the file system's
// journal, too. Call it before [Writer.Write]. It does nothing where a batch is long, and
// where there is no space: the batch itself finds out.
func (w *Writer) Ahead(b *Batch, limit int64) {
	n := min(limit-int64(b.pos), max(int64(b.pos), leastZeros), mostZeros)
	if b.pos <= w.zeros || b.pos-b.start > shortBatch || len(b.foreign) > 0 || n <= 0 {
		return
	}
	if _, err := w.file.WriteAt(zeros[:n], int64(b.pos)); err == nil {
		w.zeros = b.pos + uint32(n)
	}
}

// cutZeros gives back what no record has overwritten. Without it the segment is as valid:
// its sealed length says where it ends.
func (w *Writer) cutZeros() {
	if w.zeros > w.pos {
		vfs.Truncate(w.file, int64(w.pos))
	}
}

// CutZeros gives back the zeros that a killed process has left behind the tail of the
// newest segment. Where there is anything else it does nothing. It is a hint.
func (c *Chain) CutZeros(t Tail) {
	end, l := t.Proven, c.at(c.Newest())
	if n := len(t.Whole); n > 0 {
		end = t.Whole[n-1].end()
	}
	if l == nil || l.size <= end || l.size-end > mostZeros {
		return
	}
	f, err := c.fs.OpenReadWrite(c.fs.PathJoin(c.dir, fileName(c.Newest())), "")
	if err != nil {
		return
	}
	b := make([]byte, l.size-end)
	if n, err := readAt(f, b, int64(end)); err == nil && n == len(b) && len(bytes.TrimRight(b, "\x00")) == 0 {
		vfs.Truncate(f, int64(end))
	}
	_ = f.Close() // nothing was written
}
