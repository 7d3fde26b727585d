package segment

import (
	"bytes"

	"github.com/foci-store/foci/internal/storage/vfs"
)

const (
	// Bounds on the zeros that Ahead writes at a time. Within the bounds, Ahead writes as many
	// bytes as the segment already has. Each extension costs one slow sync.
	minZeros = 256 << 10
	maxZeros = 1 << 20

	// shortBatch is the largest batch that triggers zero-filling. For larger batches, writing
	// everything twice costs more than growing the file.
	shortBatch = 128 << 10
)

var zeros [maxZeros]byte

// Ahead fills the space for the next short batches with zeros, but not beyond the offset given by limit. Those batches
// then overwrite allocated blocks, so their syncs do not have to write the file system's journal. Call Ahead before
// [Writer.Write]. It does nothing for a batch that exceeds shortBatch or has a payload above copyLimit. It ignores
// errors such as a full disk, which the write of the batch reports.
func (w *Writer) Ahead(b *Batch, limit int64) {
	n := min(limit-int64(b.pos), max(int64(b.pos), minZeros), maxZeros)
	if b.pos <= w.zeros || b.pos-b.start > shortBatch || len(b.external) > 0 || n <= 0 {
		return
	}
	w.direct.CacheLastPage(w.file, int64(w.pos))
	if _, err := w.file.WriteAt(zeros[:n], int64(b.pos)); err == nil {
		w.zeros = b.pos + uint32(n)
	}
}

// cutZeros truncates the unused zeros. This only saves space, because the sealed length defines
// where the segment ends.
func (w *Writer) cutZeros() {
	if w.zeros > w.pos {
		vfs.Truncate(w.file, int64(w.pos))
	}
}

// CutZeros truncates the zeros that a killed process left after the tail of the newest segment.
// It is best effort, and does nothing if any other bytes follow the tail.
func (c *Chain) CutZeros(t Tail) {
	end, l := t.Proven, c.at(c.Newest())
	if n := len(t.Whole); n > 0 {
		end = t.Whole[n-1].end()
	}
	if l == nil || l.size <= end || l.size-end > maxZeros {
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
