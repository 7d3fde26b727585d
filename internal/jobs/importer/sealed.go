package importer

import (
	"bufio"
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/pbkdf2"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"

	"golang.org/x/crypto/argon2"
	"golang.org/x/crypto/chacha20poly1305"
)

// This file decrypts the responses of MinIO's administration API.

var errUnknownFormat = errors.New("the response has an unknown format")

const (
	sealKeySize   = 32
	sealNonceSize = 8
)

// unseal decrypts a document that MinIO has encrypted with the secret key of the request. The document has a salt, a byte
// that selects the algorithms, a nonce and a stream.
func unseal(document []byte, secretKey string) ([]byte, error) {
	const saltSize = 32
	const argon2AES, argon2ChaCha, pbkdf2AES = 0, 1, 2
	if len(document) < saltSize+1+sealNonceSize {
		return nil, errUnknownFormat
	}
	salt, algorithms, rest := document[:saltSize], document[saltSize], document[saltSize+1:]
	var key []byte
	var err error
	switch algorithms {
	case argon2AES, argon2ChaCha:
		key = argon2.IDKey([]byte(secretKey), salt, 1, 64<<10, 4, sealKeySize)
	case pbkdf2AES:
		key, err = pbkdf2.Key(sha256.New, secretKey, salt, 8192, sealKeySize)
	default:
		err = errUnknownFormat
	}
	if err != nil {
		return nil, err
	}
	newAEAD := newGCM
	if algorithms == argon2ChaCha {
		newAEAD = chacha20poly1305.New
	}
	aead, err := newAEAD(key)
	if err != nil {
		return nil, err
	}
	return io.ReadAll(readStream(bytes.NewReader(rest[sealNonceSize:]), aead, rest[:sealNonceSize]))
}

func newGCM(key []byte) (cipher.AEAD, error) {
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCM(block)
}

// newSealedReader decrypts a response that has a format byte, its own key and a stream.
func newSealedReader(from io.Reader) (*sealedReader, error) {
	var header [1 + sealKeySize]byte
	if _, err := io.ReadFull(from, header[:]); err != nil {
		return nil, err
	}
	if header[0] != 1 {
		return nil, errUnknownFormat
	}
	aead, err := newGCM(header[1:])
	if err != nil {
		return nil, err
	}
	return readStream(from, aead, make([]byte, sealNonceSize)), nil
}

// sealedReader decrypts the stream format of github.com/secure-io/sio-go: numbered fragments of 16 KiB. The last
// fragment is marked, so a truncated stream is an error.
type sealedReader struct {
	from   *bufio.Reader
	aead   cipher.AEAD
	prefix []byte // prefix starts the nonce of each fragment.
	number uint32 // number is the number of the last fragment that was read.
	extra  []byte // extra is the associated data. Its first byte marks the last fragment.
	buffer []byte
	rest   []byte // rest is the unread part of the fragment.
}

const lastFragment = 0x80

func readStream(from io.Reader, aead cipher.AEAD, nonce []byte) *sealedReader {
	r := &sealedReader{from: bufio.NewReader(from), aead: aead, prefix: slices.Clip(nonce), buffer: make([]byte, 16<<10+aead.Overhead())}
	r.extra = aead.Seal([]byte{0}, r.nonce(), nil, nil)
	return r
}

func (r *sealedReader) nonce() []byte { return binary.LittleEndian.AppendUint32(r.prefix, r.number) }

func (r *sealedReader) Read(p []byte) (int, error) {
	for len(r.rest) == 0 {
		if r.extra[0] == lastFragment {
			return 0, io.EOF
		}
		if err := r.readFragment(); err != nil {
			return 0, err
		}
	}
	n := copy(p, r.rest)
	r.rest = r.rest[n:]
	return n, nil
}

func (r *sealedReader) readFragment() error {
	n, err := io.ReadFull(r.from, r.buffer)
	if err == nil {
		_, err = r.from.Peek(1)
	}
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		r.extra[0] = lastFragment
	} else if err != nil {
		return err
	}
	r.number++
	r.rest, err = r.aead.Open(r.buffer[:0], r.nonce(), r.buffer[:n], r.extra)
	if err != nil {
		return fmt.Errorf("the response is truncated or damaged: %w", err)
	}
	return nil
}
