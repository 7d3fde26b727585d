package auth

import (
	"crypto/ed25519"
	"crypto/hkdf"
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/hex"
	"math/big"
	"time"

	"github.com/foci-store/foci"
)

// labelAuthority is the HKDF info string with which the authority's private key is derived from a
// cluster key.
const labelAuthority = "foci authority 1"

// Authority returns the certificate authority derived from the cluster key. Its
// private key comes from HKDF-SHA-256, and its certificate does not depend on
// the time, the process or the cluster name. All holders of the key therefore
// derive the same authority and trust each other's certificates.
func (k Key) Authority() (*Authority, error) {
	seed, err := hkdf.Key(sha256.New, k[:], nil, labelAuthority, ed25519.SeedSize)
	if err != nil {
		return nil, foci.Errorf(foci.Internal, "deriving the authority of the cluster key: %w", err)
	}
	key := ed25519.NewKeyFromSeed(seed)
	id := sha256.Sum256(key.Public().(ed25519.PublicKey))
	return newAuthority(AnyCluster, key, &x509.Certificate{
		SerialNumber: big.NewInt(1),
		// The subject is unique to the key, so during rotation a verifier tries only
		// the matching authority.
		Subject:      pkix.Name{CommonName: "foci cluster key " + hex.EncodeToString(id[:8]), Organization: []string{AnyCluster}},
		SubjectKeyId: id[:20],
		NotBefore:    time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC),
		NotAfter:     time.Date(9999, 12, 31, 23, 59, 59, 0, time.UTC),
	})
}
