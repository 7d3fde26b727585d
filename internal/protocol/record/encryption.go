package record

import (
	"strconv"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/codec"
)

// Encryption is a record's encryption label. It has one of three forms:
//
//   - The zero value: the record is stored as it is, unless its bucket has a default key.
//   - [EncryptWith]: replicas store the record encrypted under the named key. In memory and on the
//     wire, the record's metadata and payload are plain text.
//   - [CustomerEncrypted]: the payload, or the content that it refers to, is ciphertext under a key
//     that only the customer has (SSE-C). Replicas store the record as it is.
//
// A label that names a key may also hold the [Salt] of the record's hash. The hash does not cover the key's name,
// because a replica may fill in the bucket's default key after the writer has computed the hash. Code that stores a
// record again must copy the label.
//
// The value is the label's binary encoding. It is a string so that entries stay comparable.
type Encryption string

// CustomerEncrypted marks content that a gateway has encrypted with a customer's key.
const CustomerEncrypted Encryption = "\x02"

// labelKey is the first byte of an encryption label that continues with the name of a key.
const labelKey = "\x01"

// MaxKeyName is the length of the longest key name that an encryption label can hold.
const MaxKeyName = 255

// EncryptWith returns the encryption label that makes replicas encrypt a record under the named key. An empty name
// gives the zero label.
func EncryptWith(key string) Encryption {
	if key == "" {
		return ""
	}
	return labelKey + Encryption(key)
}

// Key returns the name of the key under which replicas encrypt the record, or "" if they do not.
func (m Encryption) Key() string {
	switch {
	case m.IsSalted():
		return string(m[saltedPrefix:])
	case m == "" || m[:1] != labelKey:
		return ""
	}
	return string(m[1:])
}

// IsCustomer reports whether the content is ciphertext under a customer's key.
func (m Encryption) IsCustomer() bool { return m == CustomerEncrypted }

// Valid reports whether the encryption label is well formed.
func (m Encryption) Valid() bool {
	return m == "" || m.IsCustomer() || m.Key() != "" && len(m.Key()) <= MaxKeyName
}

// String describes the encryption label for messages.
func (m Encryption) String() string {
	switch {
	case m == "":
		return "no encryption"
	case m.IsCustomer():
		return "a customer's key"
	}
	return "key " + strconv.Quote(m.Key())
}

// Append appends the binary encoding to b.
func (m *Encryption) Append(b []byte) []byte { return codec.AppendString(b, string(*m)) }

// Decode reads the encoding that Append writes.
func (m *Encryption) Decode(r *codec.Reader) {
	if *m = Encryption(r.String(saltedPrefix + MaxKeyName)); !m.Valid() {
		r.Fail()
	}
}

// Same reports whether two entries describe the same record. It ignores whether each entry describes a full copy, a
// shard or a stub. It also ignores the encryption labels, because an entry that comes from an index has none.
func (e *Entry) Same(o *Entry) bool {
	a, b := e.Full(), o.Full()
	a.Encryption, b.Encryption = "", ""
	return a == b
}

// SecretMeta returns the suffix of the metadata that replicas encrypt. The rest stays readable, because
// recovery, compaction and garbage collection interpret it.
func (c *Record) SecretMeta() []byte {
	if c.Op == OpChunk {
		return nil
	}
	return TaggedMeta(c.Op, c.Meta)
}

// HoldsContent reports whether the record may contain a user's content or metadata. Replicas ignore the encryption label
// of any other record, so that data can be deleted without its key.
func (c *Record) HoldsContent() bool {
	if c.Op == OpChunk || c.Op.IsTombstone() || c.Op.IsAnnotation() {
		return c.Length > 0 || c.Op != OpChunk && len(ContentMeta(c.Op, c.Meta)) > 0
	}
	return true
}

// ErrCustomerAppend refuses an append that involves content under a customer's key.
var ErrCustomerAppend = &foci.Error{
	Kind: foci.Invalid, Msg: "an object that is encrypted with a customer's key does not support appends", Fix: "write the whole object again",
}

// ErrPlainChunks refuses an append that would leave part of an encrypted object in plain text.
var ErrPlainChunks = &foci.Error{
	Kind: foci.Invalid, Msg: "the object is encrypted, but the chunks of this append are not",
	Fix: "append again and ask for encryption explicitly; upgrade the client if it is older than the nodes",
}

// CheckChunks fails with [ErrPlainChunks] if c is an append that would add plain chunks to encrypted
// content. The first argument is the encryption label of that content. Chunks are stored before their append, so they
// cannot inherit a label. defaultKey is the name of the bucket's default key, or "".
func (c *Record) CheckChunks(content Encryption, defaultKey string) error {
	if c.Op == OpAppend && c.Manifest && c.Encryption == "" && defaultKey == "" && content.Key() != "" {
		return ErrPlainChunks
	}
	return nil
}

// Inherit gives an unlabeled append the encryption label of the content that it extends. It fails with
// [ErrCustomerAppend] if that content is encrypted with a customer's key.
func (c *Record) Inherit(content Encryption) error {
	if content.IsCustomer() {
		return ErrCustomerAppend
	}
	if c.Encryption == "" {
		c.Encryption = content.WithoutSalt() // the append is already sealed
	}
	return nil
}

// checkEncryption validates the encryption label.
func (c *Record) checkEncryption() error {
	switch {
	case !c.Encryption.Valid():
		return foci.Errorf(foci.Invalid, "record %v of %v: the encryption label is malformed", c.Version, c.Name)
	case c.Encryption.IsSalted() && !c.HoldsContent():
		return foci.Errorf(foci.Invalid, "record %v of %v: a record without content must not have a salted hash", c.Version, c.Name)
	case c.Op == OpAppend && c.Encryption.IsCustomer():
		return ErrCustomerAppend
	}
	return nil
}
