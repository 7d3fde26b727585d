package snapshot

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// spoolMemory is the most data that a spool keeps in memory.
const spoolMemory = 32 << 20

// spool is an append-only byte store. It keeps its end in memory and the rest in a temporary file.
type spool struct {
	limit   int
	tail    []byte
	file    *vfs.TempFile
	written int64 // written is the size of the file.
}

// span is the position of one object in a spool.
type span struct {
	offset int64
	length int
}

func (s *spool) add(data []byte) (span, error) {
	if len(s.tail)+len(data) > s.limit {
		if err := s.flush(); err != nil {
			return span{}, spoolError(err)
		}
	}
	at := span{s.written + int64(len(s.tail)), len(data)}
	s.tail = append(s.tail, data...)
	return at, nil
}

func (s *spool) flush() (err error) {
	if s.file == nil {
		if s.file, err = vfs.CreateTemp("foci-snapshot-"); err != nil {
			return err
		}
	}
	n, err := s.file.Write(s.tail)
	s.written, s.tail = s.written+int64(n), s.tail[:0]
	return err
}

// read returns an object. The caller must not modify it.
func (s *spool) read(at span) ([]byte, error) {
	if at.offset >= s.written {
		return s.tail[at.offset-s.written:][:at.length], nil
	}
	data := make([]byte, at.length)
	if _, err := s.file.ReadAt(data, at.offset); err != nil {
		return nil, spoolError(err)
	}
	return data, nil
}

func (s *spool) close() {
	if s.file != nil {
		_ = s.file.Close() // The content is no longer needed.
	}
}

func spoolError(err error) error {
	return &foci.Error{
		Kind: foci.Internal, Msg: "the temporary copy of the metadata failed", Err: err,
		Fix: "set TMPDIR to a directory on a local disk with enough free space",
	}
}
