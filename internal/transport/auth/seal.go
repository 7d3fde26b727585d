package auth

import (
	"crypto/ecdh"
	"crypto/hpke"
	"time"

	"github.com/foci-store/foci"
)

// Clients that do not have the cluster key seal secrets for those that do: with the public half
// of a pair that is derived from it.
const labelSealing = "foci sealing 1"

// SealingKEM is how such pairs work.
func SealingKEM() hpke.KEM { return hpke.DHKEM(ecdh.X25519()) }

// SealingKeys are the pairs of the cluster keys that are valid now, the newest first. Those of a
// nil k belong to clusters without a key: everybody can derive them.
func (k *Keys) SealingKeys(now time.Time) ([]hpke.PrivateKey, error) {
	if k == nil {
		k = TheseKeys(Key{})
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

// Seal encrypts text for the owner of a public key. Only with the same purpose is it opened.
func Seal(public []byte, purpose string, text []byte) ([]byte, error) {
	key, err := SealingKEM().NewPublicKey(public)
	if err != nil {
		return nil, foci.Errorf(foci.Invalid, "a sealing key: %w", err)
	}
	return hpke.Seal(key, hpke.HKDFSHA256(), hpke.AES256GCM(), []byte(purpose), text)
}

// Unseal decrypts what [Seal] has made.
func Unseal(key hpke.PrivateKey, purpose string, sealed []byte) ([]byte, error) {
	return hpke.Open(key, hpke.HKDFSHA256(), hpke.AES256GCM(), []byte(purpose), sealed)
}
