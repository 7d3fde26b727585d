package segment

import (
	"errors"

	"github.com/foci-store/foci/internal/storage/vfs"
)

// VerifyPayload reads the payload of a record, a block at a time, and compares it with its
// checksums. It returns buf, which may have grown. It fails with Corrupt if the payload is damaged.
func (s *File) VerifyPayload(h *RecordHeader, buf []byte) ([]byte, error) {
	for off := uint32(0); off < h.Length; off += Block {
		var err error
		if buf, err = s.AppendRange(buf[:0], h, off, min(Block, h.Length-off)); err != nil {
			return buf, err
		}
	}
	return buf, nil
}

// Cached reports whether the byte at the given offset is in the page cache. It returns true if
// that is unknown. Bulk readers use it to evict only the pages that they loaded.
func (s *File) Cached(at uint32) bool { return vfs.Cached(s.f, int64(at)) }

// ReadAhead asks the kernel to prefetch the blocks that hold n payload bytes at off. Without it, reading a long
// payload block by block would wait for the disk on every block.
//
// If the blocks follow the record's header, the request includes the header. Call ReadAhead before [File.ReadRecordHeader],
// because a busy hard disk would otherwise seek once for the header and again for the payload.
func (s *File) ReadAhead(loc Loc, off, n uint32) {
	payload := loc.Offset + loc.HeaderLen
	from, to := payload+off/Block*Block, payload+min(blocks(off+n)*Block, loc.Length)
	if from == payload {
		from = loc.Offset
	}
	_ = s.f.Prefetch(int64(from), int64(to-from))
}

// DropCache drops a range from the page cache.
func (s *File) DropCache(from, to uint32) { vfs.DropCache(s.f, int64(from), int64(to)-int64(from)) }

// Probe opens a segment anew, and reads its first block from the disk. Call it after another read has failed. If Probe
// succeeds, the disk is available, so local damage has caused that failure.
func (c *Files) Probe(number uint64) error {
	f, err := OpenFile(c.fs, c.dir, number)
	if err != nil {
		return err
	}
	f.DropCache(0, Block)
	_, err = readAt(f.f, make([]byte, Block), 0)
	return errors.Join(err, f.Close())
}
