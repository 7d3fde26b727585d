package archive

import (
	"bufio"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"hash"
	"hash/crc32"
	"io"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// Reader reads a file and verifies all of it.
type Reader struct {
	Header Header
	// Unwrap supplies the keys of encrypted records. If Unwrap is nil, Next returns such a record without
	// its hash, metadata and content, which suffices only to verify the file.
	Unwrap UnwrapFunc

	// Keys holds the file's keys so far.
	Keys []WrappedKey

	keys  []fileKey
	start int64 // start is the offset of the last frame.
	buf   *bufio.Reader
	sum   hash.Hash
	size  int64
	tally *tally
	last  uint64
	body  []byte // buffer of the last frame, kept for reuse
}

// NewReader reads the header of a backup file and returns a Reader for its records.
func NewReader(from io.Reader) (*Reader, error) {
	r := &Reader{sum: sha256.New()}
	r.buf = bufio.NewReaderSize(io.TeeReader(from, r.sum), 256<<10)
	start, err := r.buf.Peek(frameStart + len(magic) + 4)
	switch {
	case err != nil:
		return nil, readError(err)
	case string(start[frameStart:][:len(magic)]) != magic:
		return nil, foci.Errorf(foci.Corrupt, "the file is not a Foci backup file")
	case binary.LittleEndian.Uint32(start[frameStart+len(magic):]) > format:
		return nil, &foci.Error{Kind: foci.Invalid, Msg: "the file was written by a later version of foci", Fix: "use that version of foci"}
	}
	kind, header, _, err := r.frame(true)
	if err == nil && kind != frameHeader {
		err = damaged("the file does not begin with a header")
	}
	if err == nil {
		err = decodeExact(header, &r.Header)
	}
	if err != nil {
		return nil, err
	}
	r.tally = newTally(r.Header.First)
	return r, nil
}

// Next returns the next record. It returns io.EOF once the whole file has been read and
// verified. If reuse is true, the record may overwrite the memory of the previous one.
func (r *Reader) Next(reuse bool) (*record.Record, error) {
	kind, header, payload, err := r.dataFrame(reuse)
	var rec *record.Record
	switch {
	case err != nil:
	case kind == frameRecord:
		rec, err = decodeRecord(header, payload)
	case kind == frameSealedRecord:
		rec, err = r.sealedRecord(header, payload)
	case kind == frameEnd:
		err = r.finish(header)
	default:
		err = damaged("the file has a frame of unexpected kind %d", kind)
	}
	if err != nil {
		return nil, err
	}
	if err := r.tally.add(rec); err != nil {
		return nil, damaged("%w", err)
	}
	return rec, nil
}

// Position returns the offset and the length of the last record's frame, for an [Unpacker].
func (r *Reader) Position() (offset, length int64) { return r.start, r.size - r.start }

// decodeRecord decodes and validates a record. It does not decompress the payload, because any client could otherwise
// make a whole backup file count as damaged by writing one malformed compressed block.
func decodeRecord(header, payload []byte) (*record.Record, error) {
	rec := new(record.Record)
	if err := decodeExact(header, rec); err != nil {
		return nil, err
	}
	rec.Payload = payload
	if err := rec.Check(); err != nil {
		return nil, foci.Errorf(foci.Corrupt, "%w", err)
	}
	return rec, nil
}

// finish reads the end marker and checks that no data follows it.
func (r *Reader) finish(header []byte) error {
	r.tally.finish()
	if len(header) != 8*6 {
		return damaged("the file's end marker has the wrong length, %d bytes", len(header))
	}
	r.last = binary.LittleEndian.Uint64(header)
	if string(appendEnd(nil, r.last, &r.tally.counts)) != string(header) {
		return damaged("the record count in the end marker does not match the file")
	}
	if r.last < r.Header.First || r.tally.object.Prefix() > r.last {
		return damaged("the file has objects outside its token range")
	}
	if _, err := r.buf.ReadByte(); !errors.Is(err, io.EOF) {
		return damaged("the file has extra bytes after its end marker")
	}
	return io.EOF
}

// File describes the file, after [Reader.Next] has returned io.EOF.
func (r *Reader) File() File {
	first := r.Header.First
	return File{
		Name: fileName(first, r.last), First: Point(first), Last: Point(r.last), Size: r.size,
		SHA256: hex.EncodeToString(r.sum.Sum(nil)), Counts: r.tally.counts,
	}
}

// frame reads one frame.
func (r *Reader) frame(reuse bool) (kind byte, header, payload []byte, err error) {
	var start [frameStart]byte
	if _, err := io.ReadFull(r.buf, start[:]); err != nil {
		return 0, nil, nil, readError(err)
	}
	h, p := binary.LittleEndian.Uint32(start[1:]), binary.LittleEndian.Uint32(start[5:])
	sealed := start[0] == frameSealedRecord || start[0] == frameSealedObject
	if h > maxHeader || p > maxSealed || p > foci.MaxPayload && !sealed {
		return 0, nil, nil, damaged("a frame is too long: its header has %d bytes and its payload has %d", h, p)
	}
	n := int(h + p + 4)
	buf := r.body
	if !reuse {
		buf = make([]byte, n)
	} else if cap(buf) < n {
		buf = make([]byte, n, max(n, min(2*n, maxHeader+foci.MaxPayload+4)))
		r.body = buf
	}
	buf = buf[:n]
	if _, err := io.ReadFull(r.buf, buf); err != nil {
		return 0, nil, nil, readError(err)
	}
	r.start, r.size = r.size, r.size+int64(frameStart+n)
	if p > 0 && start[0] != frameRecord && start[0] != frameObject && !sealed {
		return 0, nil, nil, damaged("a frame of kind %d has a payload, but only record and object frames may have one", start[0])
	}
	sum := crc32.Update(crc32.Checksum(start[:], castagnoli), castagnoli, buf[:n-4])
	if sum != binary.LittleEndian.Uint32(buf[n-4:]) {
		return 0, nil, nil, damaged("the frame that ends at byte %d does not match its checksum", r.size)
	}
	return start[0], buf[:h:h], buf[h : h+p : h+p], nil
}

// decodeExact decodes a message that must fill all of b.
func decodeExact(b []byte, m codec.Message) error {
	r := codec.NewReader(b)
	if m.Decode(r); r.Bad() || r.More() {
		return damaged("the file has a malformed %T of %d bytes", m, len(b))
	}
	return nil
}

func readError(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return damaged("the file is truncated")
	}
	return diskError(err)
}

func damaged(format string, args ...any) error { return foci.Errorf(foci.Corrupt, format, args...) }

// Open opens the named backup file in dir. The caller must close the file.
func Open(fs vfs.FS, dir, name string) (*Reader, io.Closer, error) {
	f, err := fs.Open(fs.PathJoin(dir, name))
	if err != nil {
		return nil, nil, err
	}
	r, err := NewReader(f)
	if err != nil {
		return nil, nil, errors.Join(err, f.Close())
	}
	return r, f, nil
}

// Verify reads and verifies a whole file. Before each record, it calls progress with the number of
// bytes read since the previous call, and stops if progress returns an error.
// If unwrap is not nil, Verify also decrypts the encrypted records.
func Verify(fs vfs.FS, dir, name string, unwrap UnwrapFunc, progress func(bytes int64) error) (Header, File, error) {
	r, f, err := Open(fs, dir, name)
	if err != nil {
		return Header{}, File{}, err
	}
	r.Unwrap = unwrap
	for at := int64(0); err == nil; at = r.size {
		if err = progress(r.size - at); err == nil {
			_, err = r.Next(true)
		}
	}
	if !errors.Is(err, io.EOF) {
		return r.Header, File{}, errors.Join(err, f.Close())
	}
	file := r.File()
	if file.Name != name {
		return r.Header, file, errors.Join(damaged("the file was renamed: its original name is %s", file.Name), f.Close())
	}
	return r.Header, file, f.Close()
}
