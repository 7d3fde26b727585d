package fscopy

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// spoolMemory is the most data that a spool keeps in memory.
const spoolMemory = 32 << 20

// spool is an append-only byte store. It keeps the most recently appended bytes in memory and the rest in a temporary
// file. The objects may come from an encrypted bucket, so the spool encrypts them with a random key that exists only in
// memory.
type spool struct {
	aead    cipher.AEAD // aead is nil until the first object is added.
	limit   int
	tail    []byte
	file    *vfs.TempFile
	written int64 // written is the number of bytes in the temporary file.
}

// span is the position of one object in a spool.
type span struct {
	offset int64
	length int
}

func (s *spool) add(data []byte) (_ span, err error) {
	if s.aead == nil {
		if s.aead, err = newSpoolCipher(); err != nil {
			return span{}, err
		}
	}
	length := len(data) + s.aead.Overhead()
	if len(s.tail)+length > s.limit {
		if err := s.flush(); err != nil {
			return span{}, spoolError(err)
		}
	}
	at := span{s.written + int64(len(s.tail)), length}
	s.tail = slices.Grow(s.tail, length) // Otherwise Seal would copy the whole tail for each object.
	s.tail = s.aead.Seal(s.tail, nil, data, nil)
	return at, nil
}

func newSpoolCipher() (cipher.AEAD, error) {
	key := make([]byte, 32)
	_, _ = rand.Read(key) // never fails
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCMWithRandomNonce(block)
}

func (s *spool) flush() (err error) {
	if s.file == nil {
		if s.file, err = vfs.CreateTemp("foci-copy-"); err != nil {
			return err
		}
	}
	n, err := s.file.Write(s.tail)
	s.written, s.tail = s.written+int64(n), s.tail[:0]
	return err
}

// read returns an object.
func (s *spool) read(at span) ([]byte, error) {
	sealed := make([]byte, at.length)
	if at.offset >= s.written {
		copy(sealed, s.tail[at.offset-s.written:])
	} else if _, err := s.file.ReadAt(sealed, at.offset); err != nil {
		return nil, spoolError(err)
	}
	data, err := s.aead.Open(sealed[:0], nil, sealed, nil)
	if err != nil {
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
