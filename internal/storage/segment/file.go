package segment

import (
	"errors"
	"io"
	"slices"
	"sync/atomic"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// File is a segment open for reading.
type File struct {
	f      vfs.File
	header Header
	fs     vfs.FS
	dir    string

	// hasCopiedHeader reports that the header comes from the summary, because the segment's own header is unreadable.
	hasCopiedHeader bool

	shortenedTo *atomic.Uint32 // shortenedTo points to Reading.end if the file belongs to a Reading.
	onDamage    func(uint64)   // onDamage is the function given to [Files.Notifying], or nil.
}

// OpenFile opens a segment and checks its header. It fails with Corrupt if the header is damaged, and the
// segment has no summary with a copy of the header.
func OpenFile(fs vfs.FS, dir string, number uint64) (*File, error) {
	f, err := fs.Open(fs.PathJoin(dir, fileName(number)))
	if err != nil {
		return nil, err
	}
	h, err := readHeader(f)
	isCopy := false
	if err != nil {
		if s, noCopy := readSummary(fs, dir, number); noCopy == nil {
			h, isCopy, err = s.header, true, nil
			h.Synced = HeaderSize // The summary's Synced offset may be too high if the segment was shortened later.
		}
	}
	if err == nil && h.Number != number {
		err = corrupt("the file of segment %d has the header of segment %d", number, h.Number)
	}
	if err != nil {
		_ = f.Close()
		return nil, foci.Errorf(foci.KindOf(err), "segment %d: %w", number, err)
	}
	return &File{f: f, header: h, fs: fs, dir: dir, hasCopiedHeader: isCopy}, nil
}

// HasCopiedHeader reports whether the segment's own header is unreadable, so that the segment depends on its summary.
func (s *File) HasCopiedHeader() bool { return s.hasCopiedHeader }

// checkBackend fails with Corrupt if the segment belongs to another backend.
func (s *File) checkBackend(want foci.BackendID) error {
	if s.header.Backend != want {
		return corrupt("segment %d belongs to backend %v, but this is backend %v", s.header.Number, s.header.Backend, want)
	}
	return nil
}

func readHeader(f vfs.File) (Header, error) {
	var b [HeaderSize]byte
	n, err := readAt(f, b[:], 0)
	if err != nil {
		return Header{}, err
	}
	return parseHeader(b[:n])
}

// readAt reads until b is full or the file ends.
func readAt(f vfs.File, b []byte, at int64) (int, error) {
	n, err := f.ReadAt(b, at)
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return n, err
}

// Close closes the file.
func (s *File) Close() error { return s.f.Close() }

// Lender lends memory for records.
type Lender interface {
	// Lend returns n bytes, which are valid until the next call.
	Lend(n int) []byte
}

// Read reads and verifies a whole record. The caller owns the record. A record that
// does not match loc is Corrupt.
func (s *File) Read(loc Loc) (*RecordHeader, error) { return s.ReadLent(loc, nil) }

// Slack is the spare capacity after the payload of a record that was read whole. Decrypting the payload in
// place needs this room.
const Slack = 16

// ReadLent is like Read but borrows the record's memory from a Lender. If the Lender is nil,
// ReadLent allocates the memory.
func (s *File) ReadLent(loc Loc, lender Lender) (*RecordHeader, error) {
	h, b, err := s.readRecordHeader(loc, loc.Length, lender)
	if err != nil {
		return nil, err
	}
	h.Payload = b
	return h, s.verify(h, b, 0)
}

// ReadRecordHeader reads a record without its payload.
func (s *File) ReadRecordHeader(loc Loc) (*RecordHeader, error) {
	h, _, err := s.readRecordHeader(loc, 0, nil)
	return h, err
}

// readRecordHeader reads the record's header and extra bytes after it.
func (s *File) readRecordHeader(loc Loc, extra uint32, lender Lender) (*RecordHeader, []byte, error) {
	if loc.HeaderLen > MaxRecordHeader || loc.Length > foci.MaxPayload {
		return nil, nil, s.damaged(loc.Offset, "its length in the index exceeds the maximum record size")
	}
	var b []byte
	if size := int(loc.HeaderLen + extra); lender != nil {
		b = lender.Lend(size + Slack)[:size]
	} else {
		b = make([]byte, size, size+Slack)
	}
	n, err := readAt(s.f, b, int64(loc.Offset))
	if err != nil {
		return nil, nil, foci.Errorf(foci.Corrupt, "read record at %d of segment %d: %w", loc.Offset, s.header.Number, err)
	}
	h, ok := s.header.parseRecordHeader(b[:min(n, int(loc.HeaderLen))], loc.Offset, true)
	if !ok || h.Len != loc.HeaderLen || h.Length != loc.Length {
		return nil, nil, s.damaged(loc.Offset, "its header does not match its checksum")
	}
	if n < len(b) {
		return nil, nil, s.damaged(loc.Offset, "the file ends in the middle of the record")
	}
	return &h, b[loc.HeaderLen:], nil
}

// AppendRange appends n bytes of the record's payload, starting at off, to dst. It verifies the
// blocks that hold those bytes.
func (s *File) AppendRange(dst []byte, h *RecordHeader, off, n uint32) ([]byte, error) {
	if n == 0 {
		return dst, nil
	}
	if off > h.Length || n > h.Length-off {
		return dst, foci.Errorf(foci.Invalid, "byte range %d+%d is outside the payload of %d bytes", off, n, h.Length)
	}
	first := off / Block
	from, to := first*Block, min(blocks(off+n)*Block, h.Length)
	at := len(dst)
	dst = grow(dst, int(to-from))
	if err := s.ReadUnverified(dst[at:], h, from); err != nil {
		return dst[:at], err
	}
	if err := s.verify(h, dst[at:], first); err != nil {
		return dst[:at], err
	}
	copy(dst[at:], dst[at+int(off-from):])
	return dst[:at+int(n)], nil
}

// ReadUnverified fills dst with the record's payload, starting at off. The caller must verify the bytes.
func (s *File) ReadUnverified(dst []byte, h *RecordHeader, off uint32) error {
	got, err := readAt(s.f, dst, int64(h.Offset+h.Len+off))
	if err != nil {
		return foci.Errorf(foci.Corrupt, "read record at %d of segment %d: %w", h.Offset, s.header.Number, err)
	}
	if got < len(dst) || s.isCutOff(h.Offset) { // A read during a truncation may return zeros.
		return s.damaged(h.Offset, "the file ends in the middle of the record")
	}
	return nil
}

// grow makes b longer by n bytes. Its capacity grows in proportion to its length, so
// that appending many small payloads does not copy b for each of them.
func grow(b []byte, n int) []byte { return slices.Grow(b, n)[:len(b)+n] }

// verify checks b, which holds whole payload blocks starting at the given block number.
func (s *File) verify(h *RecordHeader, b []byte, first uint32) error {
	if !h.intact(b, first) {
		return s.damaged(h.Offset, "its payload does not match its checksum")
	}
	return nil
}

// errDamaged distinguishes wrong bytes from bytes that could not be read.
var errDamaged = errors.New("damaged")

// recoveryError classifies a read error during recovery. Normal reads treat an I/O error as damage,
// because other replicas exist. Recovery reports it as ReadOnly instead, so that a temporary disk
// error does not mark the log as corrupt.
func recoveryError(err error) error {
	if err == nil || errors.Is(err, errDamaged) {
		return err
	}
	return foci.Errorf(foci.ReadOnly, "%w", err)
}

func (s *File) damaged(offset uint32, what string) error {
	if s.isCutOff(offset) {
		return corrupt("%w: offset %d of segment %d", ErrRemoved, offset, s.header.Number)
	}
	s.noteDamage()
	return corrupt("record at %d of segment %d: %w: %s", offset, s.header.Number, errDamaged, what)
}

func (s *File) noteDamage() {
	if s.onDamage != nil {
		s.onDamage(s.header.Number)
	}
}
