package archive

import (
	"crypto/aes"
	"crypto/cipher"
	"errors"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/record"
)

// A file encrypts the records and objects that the cluster encrypts:
//
//  1. The file has one random file key for each master key that its records use. A node creates that key and wraps it,
//     and a key frame stores the wrapped key.
//  2. A sealed frame holds one record, or one fragment of an object, encrypted with AES-256-GCM.
//  3. The frame's header stays readable and is authenticated. It has the names, versions and sizes that a
//     reader needs to verify the file without any key.

// WrappedKey is a file key in the form that only a node with the master key can unwrap.
type WrappedKey struct {
	Name    string  // Name is the name of the master key.
	DataKey [8]byte // DataKey identifies the data key that wraps the file key.
	Wrapped []byte
}

const (
	maxKeyName = 255
	maxWrapped = 255
	// maxKeys limits the keys of one file, and so the memory of a reader.
	maxKeys = 4096
	// sealOverhead is the size of the nonce and the authentication tag.
	sealOverhead = 12 + 16
	// maxSealed limits the payload of a sealed frame, which holds a list of chunks twice.
	maxSealed = 2*foci.MaxPayload + maxHeader + 4 + sealOverhead
)

// Append appends the encoded key to b.
func (k *WrappedKey) Append(b []byte) []byte {
	return codec.AppendBytes(append(codec.AppendString(b, k.Name), k.DataKey[:]...), k.Wrapped)
}

// Decode decodes a key.
func (k *WrappedKey) Decode(r *codec.Reader) {
	k.Name = r.String(maxKeyName)
	r.Fixed(k.DataKey[:])
	k.Wrapped = slices.Clone(r.Bytes(maxWrapped))
}

// NewKeyFunc creates a file key under the master key with the given name.
type NewKeyFunc func(name string) (key []byte, wrapped WrappedKey, err error)

// UnwrapFunc returns the file key that a [NewKeyFunc] created.
type UnwrapFunc func(WrappedKey) (key []byte, err error)

// KeyError reports that an [UnwrapFunc] failed. The file may be intact.
type KeyError struct{ Err error }

func (e *KeyError) Error() string { return e.Err.Error() }
func (e *KeyError) Unwrap() error { return e.Err }

// fileKey is a key of the file that is being written or read.
type fileKey struct {
	name string
	aead cipher.AEAD // aead is nil if the file is read without keys.
}

func newAEAD(key []byte) (cipher.AEAD, error) {
	if len(key) != 32 {
		return nil, foci.Errorf(foci.Protocol, "the key of a backup file has %d bytes, want 32", len(key))
	}
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCMWithRandomNonce(block)
}

// findKey returns the number of the key for a master key name. It creates the key on first use, and passes it to store.
func (s *sealer) findKey(name string, newKey NewKeyFunc, store func(WrappedKey)) (uint32, error) {
	if at := slices.IndexFunc(s.keys, func(k fileKey) bool { return k.name == name }); at >= 0 {
		return uint32(at), nil
	}
	if len(s.keys) == maxKeys {
		return 0, foci.Errorf(foci.TooLarge, "one file of a backup cannot use more than %d master keys", maxKeys)
	}
	key, wrapped, err := newKey(name)
	if err != nil {
		return 0, err
	}
	aead, err := newAEAD(key)
	if err != nil {
		return 0, err
	}
	store(wrapped)
	s.keys = append(s.keys, fileKey{name, aead})
	return uint32(len(s.keys) - 1), nil
}

// sealedHeader is the header of a sealed record's frame.
type sealedHeader struct {
	key     uint32
	outline record.Record
}

func (h *sealedHeader) Append(b []byte) []byte { return h.outline.Append(codec.AppendU32(b, h.key)) }

func (h *sealedHeader) Decode(r *codec.Reader) {
	h.key = r.U32()
	h.outline.Decode(r)
}

// outlineOf returns the fields of a record that stay readable. The hash and its salt are not among them,
// because they would let a reader confirm a guess of the content.
func outlineOf(r *record.Record) record.Record {
	o := record.Record{Entry: r.Entry, ID: r.ID, Name: r.Name}
	clear(o.Hash[:])
	o.Encryption = o.Encryption.WithoutSalt()
	if r.Op == record.OpChunk {
		o.Meta = r.Meta
	}
	if r.Manifest {
		o.Payload = r.Payload
	}
	return o
}

// sealer holds the keys of a file that is being written, and the buffers for encryption.
type sealer struct {
	keys          []fileKey
	plain, sealed []byte
}

// seal encrypts a record with one of the keys. It returns the frame's header, and leaves the payload in s.sealed.
func (s *sealer) seal(r *record.Record, key uint32) sealedHeader {
	h := sealedHeader{key, outlineOf(r)}
	s.plain = append(codec.AppendBytes(s.plain[:0], r.Append(nil)), r.Payload...)
	s.sealed = append(s.sealed[:0], h.outline.Payload...)
	s.sealed = s.keys[key].aead.Seal(s.sealed, nil, s.plain, append(h.Append(nil), h.outline.Payload...))
	return h
}

// dataFrame reads the next frame that is not a key frame, and adds the keys of any key frames that it passes to the
// reader.
func (r *Reader) dataFrame(reuse bool) (kind byte, header, payload []byte, err error) {
	for {
		if kind, header, payload, err = r.frame(reuse); err != nil || kind != frameKey {
			return kind, header, payload, err
		}
		if err := r.addKey(header); err != nil {
			return 0, nil, nil, err
		}
	}
}

func (r *Reader) addKey(header []byte) error {
	var wrapped WrappedKey
	if err := decodeExact(header, &wrapped); err != nil {
		return err
	}
	if len(r.keys) == maxKeys || wrapped.Name == "" {
		return damaged("the file has more than %d keys, or a key without a name", maxKeys)
	}
	k := fileKey{name: wrapped.Name}
	if r.Unwrap != nil {
		key, err := r.Unwrap(wrapped)
		if err == nil {
			k.aead, err = newAEAD(key)
		}
		if err != nil {
			return &KeyError{err}
		}
	}
	r.keys, r.Keys = append(r.keys, k), append(r.Keys, wrapped)
	return nil
}

var errNoKey = errors.New("the file is read without keys")

// open decrypts the payload of a sealed frame in place. It fails with errNoKey if the frame is well
// formed, but the reader has no keys.
func (r *Reader) open(key uint32, sealed, authenticated []byte) ([]byte, error) {
	switch {
	case uint64(key) >= uint64(len(r.keys)) || len(sealed) < sealOverhead:
		return nil, damaged("the encrypted frame that ends at byte %d is too short or names an unknown key", r.size)
	case r.keys[key].aead == nil:
		return nil, errNoKey
	}
	plain, err := r.keys[key].aead.Open(sealed[:0], nil, sealed, authenticated)
	if err != nil {
		return nil, damaged("the encrypted frame that ends at byte %d has been modified", r.size)
	}
	return plain, nil
}

// sealedRecord returns the record of a sealed frame, or its outline if the reader has no keys.
func (r *Reader) sealedRecord(header, payload []byte) (*record.Record, error) {
	var h sealedHeader
	if err := decodeExact(header, &h); err != nil {
		return nil, err
	}
	o := &h.outline
	if !o.Op.Valid() || o.Version.IsZero() || uint64(o.Length) > uint64(len(payload)) {
		return nil, damaged("the encrypted record of %v has an invalid header", o.Name)
	}
	if o.Manifest {
		o.Payload, payload = payload[:o.Length], payload[o.Length:]
	}
	plain, err := r.open(h.key, payload, slices.Concat(header, o.Payload))
	if errors.Is(err, errNoKey) {
		return o, nil
	}
	if err != nil {
		return nil, err
	}
	encoded := codec.NewReader(plain).Bytes(maxHeader)
	return decodeRecord(encoded, plain[min(len(plain), 4+len(encoded)):])
}

// sealedObjectHeader is the header of a frame with an encrypted fragment of a file system's object.
type sealedObjectHeader struct {
	objectHeader
	fileKey uint32
}

func (h *sealedObjectHeader) Append(b []byte) []byte {
	return codec.AppendU32(h.objectHeader.Append(b), h.fileKey)
}

func (h *sealedObjectHeader) Decode(r *codec.Reader) {
	h.objectHeader.Decode(r)
	h.fileKey = r.U32()
}

// authenticated returns the data that binds a fragment to its object and to its offset in the object.
func (h *sealedObjectHeader) authenticated(offset int) []byte {
	return codec.AppendU32(h.Append(nil), uint32(offset))
}

// sealedFragment decrypts the fragment at the given offset of an object, and returns the name of its
// master key. A reader without keys returns zeros.
func (r *Reader) sealedFragment(header, payload []byte, offset int) (_ objectHeader, data []byte, name string, err error) {
	var h sealedObjectHeader
	if err := decodeExact(header, &h); err != nil {
		return objectHeader{}, nil, "", err
	}
	if data, err = r.open(h.fileKey, payload, h.authenticated(offset)); errors.Is(err, errNoKey) {
		data, err = payload[sealOverhead:], nil
		clear(data)
	}
	if err != nil {
		return objectHeader{}, nil, "", err
	}
	return h.objectHeader, data, r.keys[h.fileKey].name, nil
}
