package importer

import (
	"bufio"
	"compress/flate"
	"context"
	"crypto/aes"
	"crypto/cipher"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net/url"
	"strings"
)

// MinIO's administration call inspect-data returns the files that match a pattern from all drives. The response has a format
// byte, a key, and a ZIP archive that is encrypted with that key. An import needs only the names in the archive.

const (
	// maxInspectedFiles bounds the memory for the names of an archive.
	maxInspectedFiles = 1 << 20
	// metadataFile is the file that makes a directory an object.
	metadataFile = "/xl.meta"
	// driveFile is a file that the archive has once for each drive.
	driveFile = "/.minio.sys/format.json"
)

var errInspectFormat = errors.New("the response has an unknown format")

// objectDirectories returns the directories of all objects in a folder of MinIO, relative to the bucket.
func (s *source) objectDirectories(ctx context.Context, bucket, folder string) (map[string]bool, error) {
	query := url.Values{"volume": {bucket}, "file": {folder + "**" + metadataFile}}
	body, err := s.store.MinIOAdmin(ctx, bucket, "inspect-data", query)
	if err != nil {
		return nil, err
	}
	defer body.Close()
	archive, err := newSealedReader(body)
	if err != nil {
		return nil, err
	}
	names, err := archiveNames(archive)
	if err != nil {
		return nil, err
	}
	return directoriesOf(names, bucket)
}

// directoriesOf removes the host, the drive and the bucket from the names of metadata files.
func directoriesOf(names []string, bucket string) (map[string]bool, error) {
	roots := map[string]bool{}
	for _, name := range names {
		if drive, ok := strings.CutSuffix(name, driveFile); ok {
			roots[drive+"/"+bucket+"/"] = true
		}
	}
	directories := map[string]bool{}
	for _, name := range names {
		path, ok := strings.CutSuffix(name, metadataFile)
		if !ok {
			continue
		}
		end := 1
		for end < len(path) && (path[end-1] != '/' || !roots[path[:end]]) {
			end++
		}
		if end >= len(path) {
			return nil, errInspectFormat
		}
		directories[path[end:]] = true
	}
	return directories, nil
}

// archiveNames reads a ZIP archive of deflated files to its end, and returns their names. Unlike archive/zip, it needs no
// copy of the archive, which includes the content of small objects.
func archiveNames(archive io.Reader) (names []string, err error) {
	const fileSignature, indexSignature, descriptorSize = "PK\x03\x04", "PK\x01\x02", 16
	r := bufio.NewReader(archive)
	content := flate.NewReader(r)
	for len(names) < maxInspectedFiles {
		var header [30]byte
		if _, err := io.ReadFull(r, header[:]); err != nil {
			return nil, err
		}
		if string(header[:4]) == indexSignature {
			_, err := io.Copy(io.Discard, r)
			return names, err
		}
		if string(header[:4]) != fileSignature {
			return nil, errInspectFormat
		}
		nameSize, extraSize := int(binary.LittleEndian.Uint16(header[26:])), int(binary.LittleEndian.Uint16(header[28:]))
		fields := make([]byte, nameSize+extraSize)
		if _, err := io.ReadFull(r, fields); err != nil {
			return nil, err
		}
		names = append(names, string(fields[:nameSize]))
		if err := content.(flate.Resetter).Reset(r, nil); err != nil {
			return nil, err
		}
		if _, err := io.Copy(io.Discard, content); err != nil {
			return nil, err
		}
		if _, err := r.Discard(descriptorSize); err != nil {
			return nil, err
		}
	}
	return nil, fmt.Errorf("the drives have more than %d matching files", maxInspectedFiles)
}

// sealedReader decrypts the stream format of github.com/secure-io/sio-go: numbered fragments of 16 KiB in AES-GCM. The last
// fragment is marked, so a truncated stream is an error.
type sealedReader struct {
	from   *bufio.Reader
	aead   cipher.AEAD
	number uint32 // number is the number of the last fragment that was read.
	extra  []byte // extra is the associated data. Its first byte marks the last fragment.
	buffer []byte
	rest   []byte // rest is the unread part of the fragment.
}

const lastFragment = 0x80

// newSealedReader reads the format byte and the key that precede the stream.
func newSealedReader(from io.Reader) (*sealedReader, error) {
	var header [1 + 32]byte
	if _, err := io.ReadFull(from, header[:]); err != nil {
		return nil, err
	}
	if header[0] != 1 {
		return nil, errInspectFormat
	}
	block, err := aes.NewCipher(header[1:])
	if err != nil {
		return nil, err
	}
	aead, err := cipher.NewGCM(block)
	if err != nil {
		return nil, err
	}
	r := &sealedReader{from: bufio.NewReader(from), aead: aead, buffer: make([]byte, 16<<10+aead.Overhead())}
	r.extra = aead.Seal([]byte{0}, r.nonce(), nil, nil)
	return r, nil
}

func (r *sealedReader) nonce() []byte {
	return binary.LittleEndian.AppendUint32(make([]byte, 8, 12), r.number)
}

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
