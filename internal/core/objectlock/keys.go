package objectlock

import (
	"crypto/hmac"
	"crypto/sha256"

	"github.com/foci-store/foci/internal/protocol/record"
)

// Lock records are stored in plain text, so that deciding on a deletion needs no key. A plain fingerprint
// would let anyone with a disk confirm a guess of encrypted content. The lock record of an encrypted version
// therefore holds an HMAC of the fingerprint under a data key.

// KeyID identifies a data key.
type KeyID [8]byte

// Keys gives a machine the node's data keys. Its methods must not block. They fail if the node lacks the key.
type Keys interface {
	// CurrentID returns the data key that the named master key uses for new records.
	CurrentID(name string) (KeyID, error)
	// Secret returns a data key.
	Secret(KeyID) ([]byte, error)
}

// content describes a record that holds a version.
type content struct {
	plain Fingerprint
	// key names the record's master key. It is empty unless the record's hash is salted. The salt is a safe criterion:
	// all replicas agree on whether the hash is salted, and if the hash is unsalted, an attacker can confirm guessed
	// content anyway.
	key string
}

func contentOf(r *record.Record) content {
	c := content{plain: FingerprintOf(r)}
	if r.Encryption.IsSalted() {
		c.key = r.Encryption.Key()
	}
	return c
}

// fingerprint returns the fingerprint of c in the form that r holds. If r has no fingerprint yet, the
// method first chooses r.Key.
func (r *Record) fingerprint(c content, keys Keys) (f Fingerprint, err error) {
	if !r.isBound() && r.Seen == (Fingerprint{}) && c.key != "" {
		if r.Key, err = keys.CurrentID(c.key); err != nil {
			return f, err
		}
	}
	if r.Key == (KeyID{}) {
		return c.plain, nil
	}
	secret, err := keys.Secret(r.Key)
	if err != nil {
		return f, err
	}
	mac := hmac.New(sha256.New, secret)
	_, _ = mac.Write(append([]byte("foci lock fingerprint"), c.plain[:]...)) // never fails
	mac.Sum(f[:0])
	return f, nil
}

// wasAlwaysEncrypted reports whether the version was written with encryption and object lock. No honest
// client stores such a version again in plain text.
func (r *Record) wasAlwaysEncrypted() bool { return r.Key != KeyID{} && r.Seen == Fingerprint{} }
