package auth

import (
	"crypto/ecdh"
	"crypto/hpke"
	"fmt"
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

// UnsealAny is like [Unseal], but tries each of the keys.
func UnsealAny(keys []hpke.PrivateKey, purpose string, sealed []byte) (text []byte, ok bool) {
	for _, key := range keys {
		if text, err := Unseal(key, purpose, sealed); err == nil {
			return text, true
		}
	}
	return nil, false
}

// GatewayPurpose is the purpose with which a private gateway key is sealed. The gateway key in turn seals
// the secrets of S3 users and of destinations.
const GatewayPurpose = "foci s3 gateway key"

// OpenGatewayKey returns the private gateway key from any of its sealed copies. It returns nil if none of
// the sealing keys opens a copy.
func OpenGatewayKey(sealing []hpke.PrivateKey, copies [][]byte) hpke.PrivateKey {
	for _, sealed := range copies {
		if text, ok := UnsealAny(sealing, GatewayPurpose, sealed); ok {
			if pair, err := SealingKEM().NewPrivateKey(text); err == nil {
				return pair
			}
		}
	}
	return nil
}

// DestinationPurpose returns the purpose with which the secret of a destination is sealed. It never equals
// the purpose of a user's secret or of a key.
func DestinationPurpose(name, binding string) string {
	return fmt.Sprintf("foci destination secret %q %q", name, binding)
}

// OpenDestination decrypts the secret of a destination, given the sealed copies of its gateway key. It
// fails with NotReady if k cannot open the gateway key, and with Corrupt if the secret was sealed for another
// name or binding.
func (k *Keys) OpenDestination(now time.Time, name, binding string, gateway [][]byte, sealed []byte) ([]byte, error) {
	sealing, err := k.SealingKeys(now)
	if err != nil {
		return nil, err
	}
	fail := &foci.Error{
		Kind: foci.NotReady, Where: "destination " + foci.Clip(name), Msg: "the secret is encrypted with a cluster key that the node does not have",
		Fix: "store the secret again with foci destination set " + foci.Clip(name) + " --secret FILE",
	}
	pair := OpenGatewayKey(sealing, gateway)
	if pair == nil {
		return nil, fail
	}
	text, err := Unseal(pair, DestinationPurpose(name, binding), sealed)
	if err != nil {
		fail.Kind, fail.Msg = foci.Corrupt, "the secret is damaged, or was stored for another name or address"
		return nil, fail
	}
	return text, nil
}
