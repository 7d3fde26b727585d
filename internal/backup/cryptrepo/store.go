package cryptrepo

import (
	"bytes"
	"context"
	"crypto/hkdf"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"

	"github.com/minio/sio"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/backup/repo"
)

// An encrypted file is a stream in the format DARE 2.0, which consists of authenticated packages. A *block* is one package
// followed by its CRC-32C. The CRC only locates a flipped bit, and the package's tag confirms the correction.
//
// DARE decrypts each package by itself, so reading a range needs one request, and damage stays within its block. In
// age's format, a range also needs the file's size, its header and its last chunk, and damage to the header or the last
// chunk loses the whole file.
const (
	payloadSize = 64 << 10
	packageSize = 16 + payloadSize + 16 // header, payload and tag
	blockSize   = packageSize + crc32.Size
	overhead    = blockSize - payloadSize

	// prefix precedes the content in the stream, so that the stream is never empty. DARE encrypts empty content as an
	// empty file, which anybody could forge.
	prefix     = "\x01"
	prefixSize = int64(len(prefix))
	// maxLength keeps the arithmetic on a requested range from overflowing.
	maxLength = 1 << 47
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// encrypted is a [repo.Store] that encrypts the files of a raw store.
type encrypted struct {
	repo.Store
	key []byte
}

func (s *encrypted) derive(purpose string) []byte {
	key, err := hkdf.Key(sha256.New, s.key, nil, purpose, sha256.Size)
	if err != nil {
		panic(err) // HKDF fails only for a size above 8160 bytes.
	}
	return key
}

func (s *encrypted) configOf(name string) sio.Config {
	return sio.Config{MinVersion: sio.Version20, MaxVersion: sio.Version20, Key: s.derive("foci file " + name)}
}

func (s *encrypted) Put(ctx context.Context, name string, data []byte) error {
	if name == repo.MarkerName {
		return s.Store.Put(ctx, name, data)
	}
	stream, err := sio.EncryptReader(io.MultiReader(bytes.NewReader([]byte(prefix)), bytes.NewReader(data)), s.configOf(name))
	if err != nil {
		return err
	}
	size := len(prefix) + len(data)
	file := make([]byte, size+(size+payloadSize-1)/payloadSize*overhead)
	for rest := file; len(rest) > 0; {
		n := min(len(rest), blockSize) - crc32.Size
		if _, err := io.ReadFull(stream, rest[:n]); err != nil {
			return foci.Errorf(foci.Internal, "encrypting %s: %w", name, err)
		}
		binary.BigEndian.PutUint32(rest[n:], crc32.Checksum(rest[:n], castagnoli))
		rest = rest[n+crc32.Size:]
	}
	return s.Store.Put(ctx, name, file)
}

// Get reports damaged blocks with [repo.Flaws].
func (s *encrypted) Get(ctx context.Context, name string, offset, length int64) ([]byte, error) {
	if name == repo.MarkerName {
		return s.Store.Get(ctx, name, offset, length)
	}
	start := offset + prefixSize
	end := start + min(length, maxLength)
	first, last := start/payloadSize, max(start, end-1)/payloadSize
	file, err := s.Store.Get(ctx, name, first*blockSize, (last-first+1)*blockSize)
	if err != nil {
		return nil, err
	}
	var flaws repo.Flaws
	data := make([]byte, 0, len(file))
	config, hasEnded := s.configOf(name), len(file) == 0 && first > 0
	for index := first; index <= last && !hasEnded; index++ {
		span := repo.Span{Offset: index*payloadSize - prefixSize, Length: payloadSize}
		block := file[:min(len(file), blockSize)]
		if len(block) <= overhead { // The file ends without its final package.
			flaws.Lost = append(flaws.Lost, repo.Span{Offset: span.Offset, Length: maxLength})
			break
		}
		file = file[len(block):]
		payload := data[len(data):][:len(block)-overhead]
		data, config.SequenceNumber = data[:len(data)+len(payload)], uint32(index)
		isFinal, isIntact, err := openBlock(config, block, payload)
		switch hasEnded = isFinal; {
		case err != nil:
			clear(payload)
			flaws.Lost = append(flaws.Lost, span)
		case !isIntact, isFinal && len(file) > 0:
			flaws.Repaired = append(flaws.Repaired, span)
		}
	}
	size := int64(len(data))
	data = data[min(start-first*payloadSize, size):min(end-first*payloadSize, size)]
	switch {
	case len(flaws.Lost) > 0:
		flaws.Err = foci.Errorf(foci.Corrupt, "the file was changed, truncated or replaced: byte %d cannot be decrypted", max(flaws.Lost[0].Offset, offset))
	case len(flaws.Repaired) > 0:
		flaws.Err = foci.Errorf(foci.Corrupt, "the file was changed near byte %d, but its content is still readable", max(flaws.Repaired[0].Offset, offset))
	default:
		return data, nil
	}
	return data, &flaws
}

// openBlock decrypts a block into payload, which has the size of the block's content.
func openBlock(config sio.Config, block, payload []byte) (isFinal, isIntact bool, err error) {
	n := len(block) - crc32.Size
	sealed, crc := block[:n], binary.BigEndian.Uint32(block[n:])
	isIntact = crc32.Checksum(sealed, castagnoli) == crc
	if !isIntact {
		sealed = bytes.Clone(sealed)
		repo.CorrectBit(sealed, crc)
	}
	stream, err := sio.DecryptReader(bytes.NewReader(sealed), config)
	if err != nil {
		return false, false, err
	}
	if _, err := io.ReadFull(stream, payload); err != nil {
		return false, false, err
	}
	_, err = stream.Read(make([]byte, 1)) // The stream ends cleanly only after a final package.
	return errors.Is(err, io.EOF), isIntact, nil
}

// List reports the size of each file's plaintext.
func (s *encrypted) List(ctx context.Context, dir string, each func(name string, size int64) error) error {
	return s.Store.List(ctx, dir, func(name string, size int64) error {
		blocks := (size + blockSize - 1) / blockSize
		return each(name, max(0, size-blocks*overhead-prefixSize))
	})
}
