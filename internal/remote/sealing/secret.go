package sealing

import (
	"bytes"
	"context"
	"crypto/hpke"
	"slices"
	"time"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/transport/auth"
)

// Secret is an encrypted secret. Only the holders of the cluster key can decrypt it.
type Secret struct {
	Sealed []byte    `json:"sealed"`
	Made   time.Time `json:"made"`
	// Gateway is the public gateway key that sealed the secret. Older releases leave it empty.
	Gateway []byte `json:"gateway,omitempty"`
}

// Seal encrypts text with the cluster's gateway key, and creates that key if necessary. A secret that is
// sealed for one purpose cannot be opened for another.
func Seal(ctx context.Context, s *client.Session, purpose string, text []byte) (Secret, error) {
	key, err := publicKey(ctx, s, time.Now().Add(resealInterval+resealTimeout))
	if err != nil {
		return Secret{}, err
	}
	sealed, err := auth.Seal(key, purpose, text)
	return Secret{sealed, time.Now().UTC(), key}, err
}

// PrivateKeys returns the private gateway keys that the cluster keys can open. It also reports whether every
// gateway key was opened.
func PrivateKeys(ctx context.Context, s *client.Session, keys *auth.Keys, now time.Time) (pairs []hpke.PrivateKey, complete bool, err error) {
	r, _, err := readGatewayKeys(ctx, s)
	if err != nil {
		return nil, false, err
	}
	sealing, err := keys.SealingKeys(now)
	if err != nil {
		return nil, false, err
	}
	for _, k := range r.all() {
		if pair := auth.OpenGatewayKey(sealing, k.sealed()); pair != nil {
			pairs = append(pairs, pair)
		}
	}
	return pairs, len(pairs) == len(r.all()), nil
}

// SealedKey returns the sealed copies of the private gateway key that opens a secret. The result is empty if
// the cluster does not have that key.
func SealedKey(ctx context.Context, s *client.Session, secret Secret) ([][]byte, error) {
	r, _, err := readGatewayKeys(ctx, s)
	if err != nil {
		return nil, err
	}
	for _, k := range r.all() {
		if bytes.Equal(k.Public, secret.Gateway) {
			return k.sealed(), nil
		}
	}
	return nil, nil
}

// Lost is a set of gateway keys that no node can open. It is indexed by [Secret.Gateway].
type Lost map[string]bool

// Seals reports whether a secret is sealed with one of the lost keys.
func (l Lost) Seals(s Secret) bool { return l[string(s.Gateway)] }

// LostKeys returns the gateway keys that cannot be decrypted, because no responding node is known to have the necessary
// cluster key.
func LostKeys(ctx context.Context, s *client.Session, nodes []peer.NodeStatus) (Lost, error) {
	nodes = slices.DeleteFunc(slices.Clone(nodes), func(n peer.NodeStatus) bool { return n.Node == nil })
	r, version, err := readGatewayKeys(ctx, s)
	if err != nil || version.IsZero() || len(nodes) == 0 {
		return nil, err
	}
	lost := Lost{}
	for i, k := range r.all() {
		if !slices.ContainsFunc(nodes, func(n peer.NodeStatus) bool { return k.mayOpenOn(n.Node) }) {
			lost[string(k.Public)], lost[""] = true, lost[""] || i == 0
		}
	}
	return lost, nil
}
