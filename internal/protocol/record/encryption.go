package record

import (
	"strconv"

	"github.com/foci-store/foci"
)

// Encryption is a record's encryption mark. It has one of four forms:
//
//   - The zero value: the record is stored as it is, unless its bucket has a default key.
//   - [EncryptWith]: replicas store the record encrypted under the named key. In memory and on the
//     wire, the record's metadata and payload are plain text.
//   - [CustomerEncrypted]: the payload, or the content that it refers to, is ciphertext under a key
//     that only the customer has (SSE-C). Replicas store the record as it is.
//   - [Envelope.Encryption]: the record is in sealed form, as on disk and in backups. Its metadata and
//     payload are ciphertext of the same length as the plain text.
//
// The content hash does not cover the mark, because a replica adds the mark of a bucket's default key.
// Code that stores a record again must therefore copy the mark.
//
// The value is the mark's binary encoding. It is a string so that entries stay comparable.
type Encryption string

// The first byte of a mark.
const (
	markKey      = 1 // followed by the key's name
	markCustomer = 2
	markSealed   = 3 // followed by an Envelope
)

// CustomerEncrypted marks content that a gateway has encrypted with a customer's key.
const CustomerEncrypted Encryption = "\x02"

// The sizes of the parts of an [Envelope].
const (
	MaxKeyName  = 255
	KeyIDSize   = 8
	SaltSize    = 16
	TagSize     = 16
	SealedBlock = 64 << 10 // payload bytes that one tag authenticates

	// MaxEncryption is the length of the longest mark.
	MaxEncryption = 2 + MaxKeyName + KeyIDSize + SaltSize + TagSize*(1+foci.MaxPayload/SealedBlock)
)

// EncryptWith returns the mark that makes replicas encrypt a record under the named key. An empty name
// gives the zero mark.
func EncryptWith(key string) Encryption {
	if key == "" {
		return ""
	}
	return "\x01" + Encryption(key)
}

// Key returns the name of the key under which replicas encrypt the record, or "" if they do not.
func (m Encryption) Key() string {
	if len(m) > 0 && m[0] == markKey {
		return string(m[1:])
	}
	e, _ := m.Envelope()
	return e.Key
}

// IsCustomer reports whether the content is ciphertext under a customer's key.
func (m Encryption) IsCustomer() bool { return len(m) > 0 && m[0] == markCustomer }

// IsSealed reports whether the record is in sealed form.
func (m Encryption) IsSealed() bool { return len(m) > 0 && m[0] == markSealed }

// Opened returns the mark that the record has after a replica has decrypted it.
func (m Encryption) Opened() Encryption {
	if m.IsSealed() {
		return EncryptWith(m.Key())
	}
	return m
}

// String describes the mark for messages.
func (m Encryption) String() string {
	switch {
	case m == "":
		return "no encryption"
	case m.IsCustomer():
		return "a customer's key"
	}
	return "key " + strconv.Quote(m.Key())
}

// Envelope holds everything except the key that is needed to decrypt a record in sealed form.
type Envelope struct {
	Key   string          // Key is the name of the master key.
	KeyID [KeyIDSize]byte // KeyID identifies the data key.
	Salt  [SaltSize]byte  // Salt is random, and makes the record's own key unique.
	// Tags holds the authentication tag of the metadata, followed by one tag for each encrypted
	// block of the payload.
	Tags string
}

// Encryption returns the mark of a record in sealed form.
func (e *Envelope) Encryption() Encryption {
	return Encryption(string([]byte{markSealed, byte(len(e.Key))}) + e.Key + string(e.KeyID[:]) + string(e.Salt[:]) + e.Tags)
}

// Envelope decodes the mark of a record in sealed form. ok is false for any other mark.
func (m Encryption) Envelope() (e Envelope, ok bool) {
	if len(m) < 2 || m[0] != markSealed || m[1] == 0 || len(m) < 2+int(m[1])+KeyIDSize+SaltSize {
		return e, false
	}
	rest := string(m[2:])
	e.Key, rest = rest[:m[1]], rest[m[1]:]
	rest = rest[copy(e.KeyID[:], rest):]
	e.Tags = rest[copy(e.Salt[:], rest):]
	return e, true
}

// SealedBlocks returns the number of payload blocks that are encrypted in the record's sealed form.
// Manifests are not encrypted, so that garbage collection needs no key.
func (e *Entry) SealedBlocks() int {
	if e.Manifest {
		return 0
	}
	return (int(e.Length) + SealedBlock - 1) / SealedBlock
}

// HasValidEncryption reports whether the mark is well formed and fits the length of the payload.
func (e *Entry) HasValidEncryption() bool {
	m := e.Encryption
	switch {
	case m == "", m == CustomerEncrypted:
		return true
	case m[0] == markKey:
		return len(m) > 1 && len(m) <= 1+MaxKeyName
	}
	envelope, ok := m.Envelope()
	return ok && len(envelope.Tags) == TagSize*(1+e.SealedBlocks())
}

// SecretMeta returns the suffix of the metadata that is encrypted in the record's sealed form. The rest
// stays readable, because recovery, compaction and garbage collection interpret it.
func (c *Record) SecretMeta() []byte {
	if c.Op == OpChunk {
		return nil
	}
	return ContentMeta(c.Op, c.Meta)
}

// HoldsContent reports whether the record has, or may have, content or metadata of a user. Replicas
// ignore the mark of any other record, so that data can be deleted without its key.
func (c *Record) HoldsContent() bool {
	if c.Op == OpChunk || c.Op.IsTombstone() || c.Op.IsAnnotation() {
		return c.Length > 0 || len(c.SecretMeta()) > 0
	}
	return true
}

// ErrCustomerAppend refuses an append that involves content under a customer's key.
var ErrCustomerAppend = &foci.Error{
	Kind: foci.Invalid, Msg: "an object that is encrypted with a customer's key does not support appends", Fix: "write the whole object again",
}

// checkEncryption validates the mark.
func (c *Record) checkEncryption() error {
	switch {
	case !c.HasValidEncryption():
		return foci.Errorf(foci.Invalid, "record %v of %v: the encryption mark is malformed", c.Version, c.Name)
	case c.Op == OpAppend && c.Encryption.IsCustomer():
		return ErrCustomerAppend
	}
	return nil
}
