package ssec

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/md5"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/s3proto/s3err"
)

// Algorithm is the only algorithm that a request may name.
const Algorithm = "AES256"

// The prefixes of the three headers that carry a customer key.
const (
	Prefix       = "X-Amz-Server-Side-Encryption-Customer-"
	SourcePrefix = "X-Amz-Copy-Source-Server-Side-Encryption-Customer-"
)

const (
	keySize  = 32
	saltSize = 16
	tagSize  = 16
)

// secret is key material that package fmt does not print.
type secret [keySize]byte

// Format implements fmt.Formatter.
func (secret) Format(f fmt.State, _ rune) { _, _ = io.WriteString(f, "[secret]") }

// derive returns the key for one purpose and salt.
func (s *secret) derive(salt []byte, purpose string) []byte {
	return must(hkdf.Key(sha256.New, s[:], salt, "foci sse-c 1 "+purpose, keySize))
}

func (s *secret) gcm(salt []byte, purpose string) cipher.AEAD {
	return must(cipher.NewGCM(must(aes.NewCipher(s.derive(salt, purpose)))))
}

// must unwraps the result of a constructor that fails only for a wrong key size.
func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func newSalt() []byte {
	salt := make([]byte, saltSize)
	_, _ = rand.Read(salt) // never fails
	return salt
}

// seal encrypts a short value as a stream of one block.
func (s *secret) seal(purpose string, value []byte) []byte {
	salt := newSalt()
	return s.gcm(salt, purpose).Seal(slices.Clone(salt), nonce(0, true), value, nil)
}

// open reverses seal.
func (s *secret) open(purpose string, sealed []byte) (value []byte, ok bool) {
	if len(sealed) < overhead {
		return nil, false
	}
	value, err := s.gcm(sealed[:saltSize], purpose).Open(nil, nonce(0, true), sealed[saltSize:], nil)
	return value, err == nil
}

// CustomerKey is the key that a client sends with a request.
type CustomerKey struct{ secret }

// ParseKey returns the key in the headers with the given prefix, or nil if there are no such headers.
// Its errors contain neither the key nor the key's MD5.
func ParseKey(h http.Header, prefix string) (*CustomerKey, error) {
	algorithm, text, sum := h.Get(prefix+"Algorithm"), h.Get(prefix+"Key"), h.Get(prefix+"Key-Md5")
	if algorithm == "" && text == "" && sum == "" {
		return nil, nil
	}
	const must = "Requests specifying Server Side Encryption with Customer provided keys must provide "
	raw, err := base64.StdEncoding.DecodeString(text)
	switch {
	case algorithm == "":
		return nil, Invalid(must + "a valid encryption algorithm.")
	case text == "":
		return nil, Invalid(must + "an appropriate secret key.")
	case algorithm != Algorithm:
		return nil, s3err.InvalidEncryptionAlgorithm
	case err != nil || len(raw) != keySize:
		return nil, Invalid("The secret key was invalid for the specified algorithm.")
	case sum == "":
		return nil, Invalid(must + "the client calculated MD5 of the secret key.")
	}
	k := &CustomerKey{secret(raw)}
	if sum != k.md5() {
		return nil, Invalid("The calculated MD5 hash of the key did not match the hash that was provided.")
	}
	return k, nil
}

// Invalid returns the error for invalid SSE-C headers. Unlike other argument errors, it omits the value.
func Invalid(message string) error {
	return s3err.InvalidArgument.With("%s", message).About("ArgumentName", "x-amz-server-side-encryption")
}

func (k *CustomerKey) md5() string {
	sum := md5.Sum(k.secret[:])
	return base64.StdEncoding.EncodeToString(sum[:])
}

// Show sets the response headers that confirm the key to its sender.
func (k *CustomerKey) Show(h http.Header) {
	h.Set(Prefix+"Algorithm", Algorithm)
	h.Set(Prefix+"Key-Md5", k.md5())
}

// Envelope is stored with an object or an upload. It holds everything besides the customer key that is
// needed to decrypt the content.
type Envelope struct {
	Key    []byte `json:"key"`              // Key is the encrypted object key.
	Stored int64  `json:"stored,omitempty"` // Stored is the size of the stored content in bytes.
	ETag   []byte `json:"etag,omitempty"`   // ETag is set for an object that was stored in one request.

	// Layout is the encoded layout of a multipart object. A layout that is too long for the metadata
	// is stored as the last Trailer bytes of the content instead.
	Layout  []byte `json:"layout,omitempty"`
	Trailer int64  `json:"trailer,omitempty"`
}

// ObjectKey encrypts the content and the checksums of one object.
type ObjectKey struct{ secret }

// NewObjectKey returns a random object key, and an envelope that only k opens.
func (k *CustomerKey) NewObjectKey() (*ObjectKey, *Envelope) {
	o := new(ObjectKey)
	_, _ = rand.Read(o.secret[:]) // never fails
	return o, &Envelope{Key: k.seal("object key", o.secret[:])}
}

// ErrWrongKey reports that an envelope was made with another customer key.
var ErrWrongKey = errors.New("the customer key does not open the object key")

// Open returns the object key in an envelope. It fails with [ErrWrongKey].
func (k *CustomerKey) Open(e *Envelope) (*ObjectKey, error) {
	raw, ok := k.open("object key", e.Key)
	if !ok || len(raw) != keySize {
		return nil, ErrWrongKey
	}
	return &ObjectKey{secret(raw)}, nil
}

// ETag returns 16 bytes that identify content with the given MD5 and reveal nothing about the MD5.
func (k *ObjectKey) ETag(md5Sum []byte) []byte { return k.derive(md5Sum, "etag")[:md5.Size] }

// SealSum encrypts a checksum. A readable checksum would reveal short content, and would let an attacker confirm a
// guess of any content.
func (k *ObjectKey) SealSum(sum []byte) []byte { return k.seal("checksum", sum) }

// OpenSum reverses [ObjectKey.SealSum]. It fails with Corrupt.
func (k *ObjectKey) OpenSum(sealed []byte) ([]byte, error) {
	sum, ok := k.open("checksum", sealed)
	if !ok {
		return nil, damaged("a checksum fails authentication")
	}
	return sum, nil
}

func damaged(format string, args ...any) error {
	return foci.Errorf(foci.Corrupt, "the SSE-C object was damaged or modified: "+format, args...)
}
