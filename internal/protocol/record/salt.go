package record

import "crypto/sha256"

// A record's hash is readable on disk, and the content hash is unkeyed. An attacker could invert it for
// short content, and could confirm a guess of any content. The writer of an encrypted record therefore salts
// the hash:
//
//  1. The writer adds a secret random salt to the record's encryption label.
//  2. The record's hash becomes the start of the SHA-256 of the salt and the content hash.
//  3. Replicas store the salt encrypted, and return it in the label to requesters that get the content.
//
// The hashes of different content are unrelated even if their salts are equal. Code that derives a new record from a
// fetched record may thus keep the encryption label with its salt, and only needs to call [Record.Seal].

// Salt is the secret that hides a record's content hash.
type Salt [16]byte

// The first bytes of the encryption labels that continue with a salt and the name of a key.
const (
	labelSalted        = "\x03"
	labelSaltedDefault = "\x04" // the writer took the name from the bucket's default
)

// saltedPrefix is the length of a salted encryption label without the key's name.
const saltedPrefix = len(labelSalted) + len(Salt{})

// IsSalted reports whether the encryption label holds a salt.
func (m Encryption) IsSalted() bool {
	return len(m) > saltedPrefix && (m[:1] == labelSalted || m[:1] == labelSaltedDefault)
}

// Salt returns the encryption label's salt, or zero if the label has none.
func (m Encryption) Salt() (s Salt) {
	if m.IsSalted() {
		copy(s[:], m[1:])
	}
	return s
}

// WithSalt returns an encryption label with the same key and the given salt. The label must name a key.
func (m Encryption) WithSalt(s Salt) Encryption {
	return Encryption(labelSalted + string(s[:]) + m.Key())
}

// WithoutSalt returns the encryption label without its secret. The result cannot verify a salted hash.
func (m Encryption) WithoutSalt() Encryption {
	if m.IsSalted() {
		return EncryptWith(m.Key())
	}
	return m
}

// FollowsDefault reports whether the writer asked for no particular key. A replica then prefers the
// bucket's default key in its own layout, which may be newer than the writer's layout.
func (m Encryption) FollowsDefault() bool { return m.IsSalted() && m[:1] == labelSaltedDefault }

// hide returns the hash of a record with this encryption label and the given content hash.
func (m Encryption) hide(content Hash) Hash {
	if !m.IsSalted() {
		return content
	}
	var b [len(Salt{}) + len(content)]byte
	copy(b[copy(b[:], m[1:saltedPrefix]):], content[:])
	sum := sha256.Sum256(b[:])
	return Hash(sum[:len(content)])
}

// Matches reports whether the entry's hash is that of the given metadata and payload. The entry must have
// its encryption label. For a shard or stub, Matches verifies the checksum instead.
func (e *Entry) Matches(meta, payload []byte) bool {
	if !e.Shard.IsFull() {
		return e.matchesShard(meta, payload)
	}
	return e.Hash == e.Encryption.hide(e.ContentHash(meta, payload))
}

// MatchesFragments is like [Entry.Matches] for a full copy whose payload consists of several fragments.
func (e *Entry) MatchesFragments(meta []byte, payload [][]byte) bool {
	h := e.newHasher(meta)
	for _, fragment := range payload {
		_, _ = h.Write(fragment)
	}
	return e.Hash == e.Encryption.hide(hash128(h.Sum128()))
}

// setHash sets the record's hash from its content hash. Length must be set. A record without content
// loses its salt, because replicas do not store the encryption label of such a record.
func (c *Record) setHash(content Hash) {
	if c.Encryption.IsSalted() && !c.HoldsContent() {
		c.Encryption = c.Encryption.WithoutSalt()
	}
	c.Hash = c.Encryption.hide(content)
}

// AddSalt salts the hash that [Record.Seal] has computed, if replicas will encrypt the record and the hash
// has no salt yet. defaultKey is the name of the bucket's default key, or "". AddSalt does not need the
// payload. Call it only before the record is first sent, because one version must not have two hashes.
func (c *Record) AddSalt(defaultKey string, newSalt func() Salt) {
	form, key := labelSalted, c.Encryption.Key()
	if c.Encryption == "" {
		form, key = labelSaltedDefault, defaultKey
	}
	if key == "" || c.Encryption.IsSalted() || !c.HoldsContent() {
		return
	}
	salt := newSalt()
	c.Encryption = Encryption(form + string(salt[:]) + key)
	c.Hash = c.Encryption.hide(c.Hash)
}
