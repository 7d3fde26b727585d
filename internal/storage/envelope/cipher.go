package envelope

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"fmt"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/buffer"
	"github.com/foci-store/foci/internal/protocol/record"
)

// keyLabel begins the context from which a record's key is derived.
const keyLabel = "foci record key 1"

const keySize = 32

// hashSaltPart is the part number under which the salt for the record's hash is encrypted. No block has that number.
const hashSaltPart = 1<<31 - 1

// Cipher encrypts or decrypts the parts of one record. Part 0 is the metadata, and part n+1 is block n
// of the payload. A Cipher is not safe for concurrent use.
type Cipher struct {
	aead    cipher.AEAD
	tags    []byte
	version foci.Version // for error messages
	nonce   [12]byte
}

// newCipher derives the key of record r.
func newCipher(secret, salt, tags []byte, r *record.Record) (*Cipher, error) {
	if len(secret) != keySize {
		return nil, foci.Errorf(foci.Internal, "the data key has %d bytes, want %d", len(secret), keySize)
	}
	entry := r.Entry
	entry.Encryption = ""
	info := make([]byte, 0, len(keyLabel)+saltSize+len(foci.ID{})+record.EntrySize)
	info = entry.Append(append(append(append(info, keyLabel...), salt...), r.ID[:]...))
	key, err := hkdf.Expand(sha256.New, secret, string(info), keySize) // a random data key needs no extraction step
	if err != nil {
		return nil, fmt.Errorf("derive the record's key: %w", err)
	}
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, fmt.Errorf("create the record's cipher: %w", err)
	}
	aead, err := cipher.NewGCM(block)
	if err != nil {
		return nil, fmt.Errorf("create the record's cipher: %w", err)
	}
	return &Cipher{aead: aead, tags: tags, version: r.Version}, nil
}

func (c *Cipher) nonceOf(part int) []byte {
	binary.LittleEndian.PutUint32(c.nonce[:], uint32(part))
	return c.nonce[:]
}

func (c *Cipher) tagOf(part int) []byte { return c.tags[part*TagSize:][:TagSize] }

// Seal encrypts the metadata of r under a new key, and replaces r.Meta without modifying the old
// slice. It returns the record's envelope, which is complete once the caller has passed every block of
// the payload to [Cipher.SealBlock]. The key's name must have 1 to [record.MaxKeyName] bytes.
func Seal(r *record.Record, key *Key) (envelope []byte, c *Cipher, err error) {
	scheme := byte(schemeGCM)
	if r.Encryption.IsSalted() {
		scheme = schemeSalted
	}
	n, readable := size(scheme, len(key.Name), &r.Entry), len(r.Meta)-len(r.SecretMeta())
	memory := make([]byte, n+len(r.Meta)+TagSize)
	envelope, meta := memory[:n:n], memory[n:n+len(r.Meta)]
	envelope[0], envelope[1] = scheme, byte(len(key.Name))
	rest := envelope[2+copy(envelope[2:], key.Name):]
	rest = rest[copy(rest, key.ID[:]):]
	_, _ = rand.Read(rest[:saltSize]) // never fails
	if c, err = newCipher(key.Secret, rest[:saltSize], rest[saltSize:], r); err != nil {
		return nil, nil, err
	}
	if scheme == schemeSalted {
		salt := r.Encryption.Salt()
		c.aead.Seal(envelope[n-hashSaltSize:][:0], c.nonceOf(hashSaltPart), salt[:], nil)
	}
	copy(meta, r.Meta[:readable])
	c.seal(meta[readable:], 0, r.Meta[readable:], r.Meta[:readable])
	r.Meta = meta
	return envelope, c, nil
}

// SealBlock encrypts block n of the payload into dst, which must have the block's length. It may
// overwrite TagSize bytes of dst's spare capacity. Each block must be sealed exactly once.
func (c *Cipher) SealBlock(dst []byte, n int, block []byte) { c.seal(dst, n+1, block, nil) }

func (c *Cipher) seal(dst []byte, part int, plain, readable []byte) {
	if cap(dst) >= len(plain)+TagSize {
		copy(c.tagOf(part), c.aead.Seal(dst[:0], c.nonceOf(part), plain, readable)[len(plain):])
		return
	}
	roomy := buffer.New(len(plain) + TagSize)
	defer roomy.Free()
	c.seal(roomy.B, part, plain, readable)
	copy(dst, roomy.B)
}

// Open decrypts the metadata of r with the data key that v.KeyID identifies, and replaces r.Meta without modifying the old
// slice. It also sets r's complete encryption label. It fails with Corrupt if the metadata, the envelope or the record's
// identity has been altered.
func (v *Envelope) Open(r *record.Record, secret []byte) (*Cipher, error) {
	c, err := newCipher(secret, v.salt, v.tags, r)
	if err != nil {
		return nil, err
	}
	readable := len(r.Meta) - len(r.SecretMeta())
	meta := append(make([]byte, 0, len(r.Meta)+TagSize), r.Meta...)
	if !c.open(meta[readable:], 0, meta[readable:], r.Meta[:readable]) {
		return nil, foci.Errorf(foci.Corrupt, "record %v: its encrypted metadata fails authentication", c.version)
	}
	label := v.Label
	if len(v.hashSalt) > 0 {
		salt, err := c.aead.Open(nil, c.nonceOf(hashSaltPart), v.hashSalt, nil)
		if err != nil {
			return nil, foci.Errorf(foci.Corrupt, "record %v: the encrypted salt of its hash fails authentication", c.version)
		}
		label = label.WithSalt(record.Salt(salt))
	}
	r.Meta, r.Encryption = meta, label
	return c, nil
}

// OpenBlock decrypts block n of the payload into dst, which must have the block's length and may be the
// block itself. The block must have TagSize bytes of spare capacity, which OpenBlock uses and restores.
// OpenBlock fails with Corrupt if the block has been altered.
func (c *Cipher) OpenBlock(dst []byte, n int, block []byte) error {
	if !c.open(dst, n+1, block, nil) {
		return foci.Errorf(foci.Corrupt, "record %v: block %d of its encrypted payload fails authentication", c.version, n)
	}
	return nil
}

// OpenPayload decrypts a whole payload in place. The payload must have TagSize bytes of spare capacity.
func (c *Cipher) OpenPayload(payload []byte) error {
	for at := 0; at < len(payload); at += Block {
		block := payload[at:min(at+Block, len(payload))]
		if err := c.OpenBlock(block, at/Block, block); err != nil {
			return err
		}
	}
	return nil
}

// open puts the part's tag behind the ciphertext, where GCM expects it, and decrypts the part.
func (c *Cipher) open(dst []byte, part int, sealed, readable []byte) (authentic bool) {
	tagged := sealed[:len(sealed)+TagSize]
	after := tagged[len(sealed):]
	saved := [TagSize]byte(after)
	copy(after, c.tagOf(part))
	_, err := c.aead.Open(dst[:0], c.nonceOf(part), tagged, readable)
	copy(after, saved[:])
	return err == nil
}
