package archive

import (
	"bufio"
	"crypto/sha256"
	"encoding/binary"
	"io"
)

// FileSystemIndex locates the objects in a file of a file system. It is safe for concurrent use.
type FileSystemIndex struct {
	Header Header
	Source Source
	// Damage, if not nil, reports that the index may lack objects of the file.
	Damage error

	keys    Unpacker
	objects map[string]indexedObject
}

// indexedObject is the position of an object's frames.
type indexedObject struct {
	offset, length int64
	sealed         bool
	fileKey        uint32 // fileKey is the number of the key of a sealed object.
}

// IndexFileSystem reads the headers of a file's frames, and skips the content of the objects. size is the size of the intact
// file. unwrap is as in [Unpacker].
func IndexFileSystem(file io.ReaderAt, size int64, unwrap UnwrapFunc) (*FileSystemIndex, error) {
	start, err := NewFileSystemReader(io.NewSectionReader(file, 0, size))
	if err != nil {
		return nil, err
	}
	x := &FileSystemIndex{Header: start.Header, Source: start.Source, objects: map[string]indexedObject{}}
	x.keys.Unwrap = unwrap
	w := walker{file: file, size: size}
	object := start.r.size // object is the offset of the current object's first frame.
	for offset := object; ; {
		frame := w.read(offset, frameStart)
		length := frameLength(frame)
		if length > 0 && (frame[0] == frameObject || frame[0] == frameSealedObject) {
			frame = w.read(offset, frameStart+int64(binary.LittleEndian.Uint32(frame[1:])))
		} else {
			frame = w.read(offset, length)
		}
		intact := length > 0 && int64(len(frame)) == length && isIntact(frame)
		header, _ := splitFrame(frame)
		var key WrappedKey
		switch h, isFragment := fragmentHeader(frame); {
		case w.err != nil:
			return nil, w.err
		case isFragment && h.more:
			offset += length
			continue
		case isFragment:
			x.add(h.key, frame, indexedObject{offset: object, length: offset + length - object})
		case intact && frame[0] == frameEnd:
			return x, nil
		case intact && frame[0] == frameKey && len(x.keys.Keys) < maxKeys && decodeExact(header, &key) == nil:
			x.keys.Keys = append(x.keys.Keys, key)
		default:
			x.Damage = damaged("the frame at byte %d is missing or malformed", offset)
			return x, nil
		}
		offset += length
		object = offset
	}
}

// add enters an object in the index, given the beginning of its last frame. If damage has split an object in two, the
// first part stays in the index and fails its checksum. The second part is ignored, because it would look like the
// complete object.
func (x *FileSystemIndex) add(key string, frame []byte, o indexedObject) {
	var sealed sealedObjectHeader
	if header, _ := splitFrame(frame); frame[0] == frameSealedObject && decodeExact(header, &sealed) == nil {
		o.sealed, o.fileKey = true, sealed.fileKey
	}
	if !x.Has(key) {
		x.objects[key] = o
	}
}

// Has reports whether the index lists an object.
func (x *FileSystemIndex) Has(key string) bool {
	_, ok := x.objects[key]
	return ok
}

// Read verifies and returns an object that the index lists. Without keys, the data of an encrypted object consists of zeros.
func (x *FileSystemIndex) Read(file io.ReaderAt, key string) (data []byte, err error) {
	o := x.objects[key]
	r := &Reader{buf: bufio.NewReader(io.NewSectionReader(file, o.offset, o.length)), sum: sha256.New(), size: o.offset}
	if o.sealed {
		if r.keys, err = x.keys.keysWith(o.fileKey); err != nil {
			return nil, err
		}
	}
	found, data, err := (&FileSystemReader{r: r}).Next()
	if err == nil && found != key || err == io.EOF {
		return nil, damaged("the frame at byte %d has changed since it was indexed", o.offset)
	}
	return data, err
}
