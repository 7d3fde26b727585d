package keyring

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"

	"github.com/foci-store/foci"
)

const (
	// Default is the name of the master key that applies if a request names no key.
	Default = "default"
	// KeySize is the size of master keys and data keys in bytes.
	KeySize = 32
	// MaxNameLen is the maximum length of a master key's name in bytes.
	MaxNameLen = 63
	// MaxDataKeys is the maximum number of data keys in a layout.
	MaxDataKeys = 4096

	wrappedSize = 12 + KeySize + 16 // nonce, key and tag
)

// CheckName validates the name of a master key.
func CheckName(name string) error {
	if !validName(name) {
		return foci.Errorf(foci.Invalid, "master key name %q: want %s", foci.Clip(name), nameRule)
	}
	return nil
}

const nameRule = "1 to 63 lowercase letters, digits, '-', '.' and '_'"

func validName(name string) bool {
	for _, c := range []byte(name) {
		if !('a' <= c && c <= 'z' || '0' <= c && c <= '9' || c == '-' || c == '.' || c == '_') {
			return false
		}
	}
	return name != "" && len(name) <= MaxNameLen
}

// Key is a secret key. The bytes are behind a pointer, so that printing or encoding a Key, or a value
// that contains a Key, does not reveal them.
type Key struct{ secret *secret }

// secret puts the key's bytes behind a second pointer. For some verbs, package fmt follows the first pointer and prints
// its target.
type secret struct{ bytes *[KeySize]byte }

func keyOf(b []byte) Key { return Key{&secret{(*[KeySize]byte)(b)}} }

func newKey() Key {
	b := make([]byte, KeySize)
	rand.Read(b)
	return keyOf(b)
}

// Bytes returns the key's [KeySize] bytes. The caller must not modify them.
func (k Key) Bytes() []byte { return k.secret.bytes[:] }

// derive returns an independent secret for the given purpose.
func (k Key) derive(purpose string, size int) []byte {
	b, err := hkdf.Key(sha256.New, k.Bytes(), nil, purpose, size)
	if err != nil {
		panic(err) // HKDF fails only for a size above 8160 bytes.
	}
	return b
}

// ID identifies a data key or a master key. The ID of a data key is random, so that it is unique across
// clusters. The ID of a master key is a fingerprint, which reveals nothing about the key.
type ID [8]byte

// String returns 16 hexadecimal digits.
func (id ID) String() string { return hex.EncodeToString(id[:]) }

// MarshalText encodes the ID as 16 hexadecimal digits.
func (id ID) MarshalText() ([]byte, error) { return hex.AppendEncode(nil, id[:]), nil }

// UnmarshalText decodes 16 hexadecimal digits.
func (id *ID) UnmarshalText(text []byte) error {
	b, err := hex.AppendDecode(nil, text)
	if err != nil || len(b) != len(id) {
		return foci.Errorf(foci.Invalid, "key ID %q: want 16 hexadecimal digits", foci.Clip(string(text)))
	}
	*id = ID(b)
	return nil
}

// DataKey is a wrapped data key, as the layout and backups hold it. It is not secret.
type DataKey struct {
	ID   ID     `json:"id"`
	Name string `json:"name"` // Name is the name of the master key.
	// Master is the fingerprint of the master key generation that wraps this data key.
	Master  ID     `json:"master"`
	Wrapped []byte `json:"wrapped"`
	// Retired marks a key that only decrypts. Each name has exactly one key that is not retired.
	Retired bool `json:"retired,omitempty"`
}

// Check validates the form of the fields.
func (d *DataKey) Check() error {
	if d.ID == (ID{}) || len(d.Wrapped) != wrappedSize {
		return foci.Errorf(foci.Invalid, "data key %v: want an ID that is not zero and %d wrapped bytes, got %d bytes", d.ID, wrappedSize, len(d.Wrapped))
	}
	return CheckName(d.Name)
}

// additionalData binds a wrapped key to its ID and name.
func (d *DataKey) additionalData() []byte { return append(d.ID[:len(d.ID):len(d.ID)], d.Name...) }

// wrapper returns the cipher with which a master key wraps data keys.
func (k Key) wrapper() cipher.AEAD {
	block, err := aes.NewCipher(k.derive("foci key wrapping", KeySize))
	if err != nil {
		panic(err) // The key size is constant.
	}
	aead, err := cipher.NewGCMWithRandomNonce(block)
	if err != nil {
		panic(err) // The block cipher is AES.
	}
	return aead
}

func (k Key) fingerprint() ID { return ID(k.derive("foci key fingerprint", len(ID{}))) }
