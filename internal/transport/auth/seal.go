package auth

import (
	"crypto/ecdh"
	"crypto/hpke"
	"time"

	"github.com/foci-store/foci"
)

// labelSealing is the label for deriving the sealing key pair from the cluster key. Clients without
// the cluster key use the public key to encrypt secrets for the key's holders.
const labelSealing = "foci sealing 1"

// SealingKEM returns the key encapsulation mechanism of sealing keys.
func SealingKEM() hpke.KEM { return hpke.DHKEM(ecdh.X25519()) }

// SealingKeys returns the key pairs derived from the current cluster keys, in the same order. A nil k
// stands for a cluster without a key. Anyone can derive the key pair of such a cluster.
func (k *Keys) SealingKeys(now time.Time) ([]hpke.PrivateKey, error) {
	if k == nil {
		k = FixedKeys(Key{})
	}
	var out []hpke.PrivateKey
	for _, derived := range k.Derive(labelSealing, now) {
		pair, err := SealingKEM().DeriveKeyPair(derived[:])
		if err != nil {
			return nil, foci.Errorf(foci.Internal, "deriving the sealing key: %w", err)
		}
		out = append(out, pair)
	}
	return out, nil
}

// PublicSealingKeys returns the public keys of [Keys.SealingKeys].
func (k *Keys) PublicSealingKeys(now time.Time) (public [][]byte) {
	all, _ := k.SealingKeys(now) // Deriving a key from a value of this length never fails.
	for _, pair := range all {
		public = append(public, pair.PublicKey().Bytes())
	}
	return public
}

// Seal encrypts text for the owner of a public key. [Unseal] must be given the
// same purpose.
func Seal(public []byte, purpose string, text []byte) ([]byte, error) {
	key, err := SealingKEM().NewPublicKey(public)
	if err != nil {
		return nil, foci.Errorf(foci.Invalid, "invalid sealing key: %w", err)
	}
	return hpke.Seal(key, hpke.HKDFSHA256(), hpke.AES256GCM(), []byte(purpose), text)
}

// Unseal decrypts the output of [Seal].
func Unseal(key hpke.PrivateKey, purpose string, sealed []byte) ([]byte, error) {
	return hpke.Open(key, hpke.HKDFSHA256(), hpke.AES256GCM(), []byte(purpose), sealed)
}
