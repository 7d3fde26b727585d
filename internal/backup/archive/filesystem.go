package archive

import (
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// FileSystem describes the backup of one file system.
type FileSystem struct {
	Bucket string    `json:"bucket"`
	Frozen time.Time `json:"frozen"` // Frozen is the time of the state that the backup holds.
	// Superblock is kept in the manifest instead of a backup file, because a restore must store it after the content of
	// all files.
	Superblock []byte           `json:"superblock"`
	Files      []FileSystemFile `json:"files,omitempty"`
	// Format2 reports that the file system has format 2.
	Format2 bool `json:"format_2,omitempty"`
	// Snapshots counts the snapshots that the backup holds.
	Snapshots int `json:"snapshots,omitempty"`
	// OmittedSnapshots counts the snapshots that the file system had, in a backup from a release that did not save them.
	OmittedSnapshots int `json:"omitted_snapshots,omitempty"`
}

// FileSystemFile describes a finished file with objects of a file system.
type FileSystemFile struct {
	Name    string `json:"name"`
	Size    int64  `json:"size"`
	SHA256  string `json:"sha256"`
	Objects uint64 `json:"objects"`
	Bytes   uint64 `json:"bytes"` // total size of the objects
}

// Source identifies the file system that a file belongs to.
type Source struct {
	Bucket string
	ID     [16]byte // ID tells apart file systems that have used the same bucket.
}

// Append appends the encoded source to b.
func (s *Source) Append(b []byte) []byte { return append(codec.AppendString(b, s.Bucket), s.ID[:]...) }

// Decode decodes a source.
func (s *Source) Decode(r *codec.Reader) {
	s.Bucket = r.String(foci.MaxBucketLen)
	r.Fixed(s.ID[:])
}

// maxObject bounds the memory that reading one object of a file system can take.
const maxObject = 256 << 20

// objectHeader is the header of an object frame. An object takes one frame for each foci.MaxPayload bytes.
type objectHeader struct {
	key  string
	more bool // more reports whether the next frame continues the object.
}

func (h *objectHeader) Append(b []byte) []byte {
	return codec.AppendBool(codec.AppendString(b, h.key), h.more)
}

func (h *objectHeader) Decode(r *codec.Reader) { h.key, h.more = r.String(foci.MaxKeyLen), r.Bool() }

const fileSystemPrefix = "fs-"

// FileSystemFileName returns the name of the file with the given number in the backup of a file system.
func FileSystemFileName(bucket string, number int) string {
	return fmt.Sprintf("%s%s-%06d%s", fileSystemPrefix, bucket, number, suffix)
}

// ParseFileSystemFileName is the inverse of [FileSystemFileName].
func ParseFileSystemFileName(name string) (bucket string, number int, ok bool) {
	rest := strings.TrimSuffix(strings.TrimPrefix(name, fileSystemPrefix), suffix)
	at := strings.LastIndexByte(rest, '-')
	if at < 0 {
		return "", 0, false
	}
	bucket = rest[:at]
	number, err := strconv.Atoi(rest[at+1:])
	return bucket, number, err == nil && foci.ValidateBucket(bucket) == nil && FileSystemFileName(bucket, number) == name
}

// FileSystem returns the file system in a bucket, or nil.
func (m *Description) FileSystem(bucket string) *FileSystem {
	if at := slices.IndexFunc(m.FileSystems, func(s FileSystem) bool { return s.Bucket == bucket }); at >= 0 {
		return &m.FileSystems[at]
	}
	return nil
}

// FileSystemFiles returns the files of all file systems, in the order of the manifest.
func (m *Manifest) FileSystemFiles() (all []FileSystemFile) {
	for i := range m.FileSystems {
		all = append(all, m.FileSystems[i].Files...)
	}
	return all
}

// checkFileSystems verifies that no file system or file is listed twice, and that each file's name
// matches its file system.
func (m *Manifest) checkFileSystems() error {
	previous, seen := "", map[string]bool{}
	for i := range m.FileSystems {
		s := &m.FileSystems[i]
		if s.Bucket <= previous || len(s.Superblock) == 0 || len(s.Files) == 0 {
			return damaged("file system %d is out of order or incomplete", i+1)
		}
		previous = s.Bucket
		for k, f := range s.Files {
			if bucket, _, ok := ParseFileSystemFileName(f.Name); !ok || bucket != s.Bucket || seen[f.Name] {
				return damaged("file %d of file system %d has a wrong name", k+1, i+1)
			}
			seen[f.Name] = true
		}
	}
	return nil
}

func (f *FileSystemFile) appendEnd(b []byte) []byte {
	return codec.AppendU64(codec.AppendU64(b, f.Objects), f.Bytes)
}

// FileSystemReader reads a file with objects of a file system, and verifies all of it.
type FileSystemReader struct {
	Header Header
	Source Source
	// File describes the file, after Next has returned io.EOF.
	File FileSystemFile
	// SealedWith names the master key of the object that Next returned last. It is empty if that object
	// is not encrypted.
	SealedWith string

	r *Reader
}

// NewFileSystemReader reads the beginning of a file and returns a reader for its objects.
func NewFileSystemReader(from io.Reader) (*FileSystemReader, error) {
	r, err := NewReader(from)
	if err != nil {
		return nil, err
	}
	kind, header, _, err := r.frame(true)
	if err == nil && kind != frameFileSystem {
		err = damaged("the file does not name its file system")
	}
	if err != nil {
		return nil, err
	}
	f := &FileSystemReader{Header: r.Header, r: r}
	return f, decodeExact(header, &f.Source)
}

// Next returns the next object. It returns io.EOF once the whole file has been read and verified.
func (f *FileSystemReader) Next() (key string, data []byte, err error) {
	for first := true; ; first = false {
		kind, header, payload, err := f.r.dataFrame(false)
		var h objectHeader
		switch f.SealedWith = ""; {
		case err != nil:
		case kind == frameEnd && first:
			return "", nil, f.finish(header)
		case kind == frameObject:
			err = decodeExact(header, &h)
		case kind == frameSealedObject:
			h, payload, f.SealedWith, err = f.r.sealedFragment(header, payload, len(data))
		default:
			err = damaged("the file has a frame of unexpected kind %d", kind)
		}
		if err != nil {
			return "", nil, err
		}
		if first {
			key, data = h.key, payload
		} else {
			data = append(data, payload...)
		}
		if h.key != key || foci.ValidateKey(key) != nil || len(data) > maxObject {
			return "", nil, damaged("object %q has an invalid key or is too long", foci.Clip(key))
		}
		if !h.more {
			f.File.Objects++
			f.File.Bytes += uint64(len(data))
			return key, data, nil
		}
	}
}

func (f *FileSystemReader) finish(header []byte) error {
	if string(f.File.appendEnd(nil)) != string(header) {
		return damaged("the object count in the end marker does not match the file")
	}
	if _, err := f.r.buf.ReadByte(); !errors.Is(err, io.EOF) {
		return damaged("the file has extra bytes after its end marker")
	}
	f.File.Size, f.File.SHA256 = f.r.size, hex.EncodeToString(f.r.sum.Sum(nil))
	return io.EOF
}

// ReadFileSystemFile verifies a whole file and passes every object to the callback each, until the callback returns an
// error. The callback may keep the data, and also receives the name of the object's master key, or "". If unwrap is nil,
// the data of an encrypted object consists of zeros. The returned reader describes the file.
func ReadFileSystemFile(fs vfs.FS, dir, name string, unwrap UnwrapFunc, each func(key string, data []byte, sealedWith string) error) (*FileSystemReader, error) {
	file, err := fs.Open(fs.PathJoin(dir, name))
	if err != nil {
		return nil, err
	}
	defer func() { _ = file.Close() }() // The file was only read.
	r, err := NewFileSystemReader(file)
	if err != nil {
		return nil, err
	}
	r.File.Name, r.r.Unwrap = name, unwrap
	for {
		key, data, err := r.Next()
		if errors.Is(err, io.EOF) {
			return r, nil
		}
		if err == nil {
			err = each(key, data, r.SealedWith)
		}
		if err != nil {
			return nil, err
		}
	}
}
