package ssec

import (
	"crypto/cipher"
	"encoding/binary"
	"io"
	"strconv"
)

const (
	blockSize = 64 << 10           // bytes of plaintext in every block but the last
	overhead  = saltSize + tagSize // bytes that encryption adds to a block
)

// blocks returns the number of blocks in a stream. An empty stream has one empty block.
func blocks(size int64) int64 { return max(1, (size+blockSize-1)/blockSize) }

// StoredSize returns the size of a stream with size bytes of plaintext.
func StoredSize(size int64) int64 { return size + blocks(size)*overhead }

// PlainSize is the inverse of [StoredSize].
func PlainSize(stored int64) int64 {
	return max(0, stored-(stored+blockSize+overhead-1)/(blockSize+overhead)*overhead)
}

func nonce(index int64, last bool) []byte {
	var n [12]byte
	binary.BigEndian.PutUint64(n[3:], uint64(index))
	if last {
		n[11] = 1
	}
	return n[:]
}

func (k *ObjectKey) stream(part int, salt []byte) cipher.AEAD {
	return k.gcm(salt, "part "+strconv.Itoa(part))
}

// Encrypt returns a reader for the stream that holds size bytes of r, or all of r if size is -1. It also returns the
// size of the stream, or -1. The part argument is the part number, or 0 for a single-request object. Every call uses a
// new key, so a part may be encrypted again with other content.
func (k *ObjectKey) Encrypt(part int, r io.Reader, size int64) (io.Reader, int64) {
	e := &encrypter{from: r, salt: newSalt(), size: size}
	e.aead = k.stream(part, e.salt)
	if size < 0 {
		e.buffer = make([]byte, blockSize+overhead)
		return e, -1
	}
	e.from, e.buffer = io.LimitReader(r, size), make([]byte, min(size, blockSize)+overhead)
	return e, StoredSize(size)
}

type encrypter struct {
	from io.Reader
	size int64 // size is the length of the plaintext, or -1.
	aead cipher.AEAD
	salt []byte

	buffer []byte
	index  int64  // index is the index of the next block.
	ahead  byte   // ahead is the first byte of the next block, unless index is 0.
	unread []byte // unread is the rest of the current block.
	err    error  // err is returned after unread.
}

// Read implements io.Reader.
func (e *encrypter) Read(p []byte) (int, error) {
	if len(e.unread) == 0 && e.err == nil {
		e.err = e.next()
	}
	if len(e.unread) == 0 {
		return 0, e.err
	}
	n := copy(p, e.unread)
	e.unread = e.unread[n:]
	return n, nil
}

// next encrypts one block in place, and returns io.EOF after the last block. It reads one byte more than
// a block holds, to find out whether the block is the last.
func (e *encrypter) next() error {
	plain, n := e.buffer[saltSize:len(e.buffer)-tagSize+1], 0
	if e.index > 0 {
		plain[0], n = e.ahead, 1
	}
	var err error
	for n < len(plain) && err == nil { // With io.ReadFull, a truncated source would look like content that has ended.
		var k int
		k, err = e.from.Read(plain[n:])
		n += k
	}
	last := n <= blockSize
	switch {
	case err != nil && err != io.EOF:
		return err
	case !last:
		e.ahead, n = plain[blockSize], blockSize
	case e.index*blockSize+int64(n) < e.size:
		return io.ErrUnexpectedEOF
	}
	copy(e.buffer, e.salt)
	e.aead.Seal(plain[:0], nonce(e.index, last), plain[:n], nil)
	e.unread = e.buffer[:n+overhead]
	if e.index++; last {
		return io.EOF
	}
	return nil
}
