package destination

import (
	"context"
	"encoding/json"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/remote/sealing"
	"github.com/foci-store/foci/internal/transport/auth"
	"github.com/foci-store/foci/internal/transport/network"
)

// Sealed is a destination whose secret can be decrypted with only the cluster key. A node can store its
// JSON form, and open it while the cluster has no quorum.
type Sealed struct {
	Destination Destination `json:"definition"`
	// Secret is the encrypted secret, or empty. GatewayKey has the encrypted copies of the key that opens it.
	Secret     []byte   `json:"secret,omitempty"`
	GatewayKey [][]byte `json:"gateway_key,omitempty"`
}

// Sealed returns a destination with its encrypted secret. It fails with NotFound if the destination does not exist, and
// with Invalid if kinds are given and the destination has another kind.
func (s *Store) Sealed(ctx context.Context, name string, kinds ...Kind) (*Sealed, error) {
	d, err := s.Get(ctx, name)
	if err == nil && len(kinds) > 0 {
		err = d.Require(kinds...)
	}
	if err != nil {
		return nil, err
	}
	if d.sealed == nil {
		return &Sealed{Destination: *d}, nil
	}
	gateway, err := sealing.SealedKey(ctx, s.session, *d.sealed)
	if err != nil {
		return nil, err
	}
	return &Sealed{*d, d.sealed.Sealed, gateway[:min(len(gateway), wire.MaxGatewayCopies)]}, nil
}

// Open decrypts the secret with a node's cluster keys, and makes no request. The keys argument is nil if the cluster has
// no key. The destination is reached over n.
func (s *Sealed) Open(keys *auth.Keys, n network.Network) (*Opened, error) {
	return s.open(n, func(q *wire.OpenSecret) ([]byte, error) { return unsealWith(keys, q) })
}

func unsealWith(keys *auth.Keys, q *wire.OpenSecret) ([]byte, error) {
	return keys.OpenDestination(time.Now(), q.Destination, q.Binding, q.GatewayKey, q.Sealed)
}

func (s *Sealed) open(n network.Network, unseal func(*wire.OpenSecret) ([]byte, error)) (*Opened, error) {
	d := &s.Destination
	if err := d.Validate(); err != nil {
		return nil, err
	}
	o := &Opened{Destination: *d, Network: n}
	if d.sealed == nil && len(s.Secret) == 0 {
		return o, o.Secret.validate(d.Kind)
	}
	text, err := unseal(&wire.OpenSecret{Destination: d.Name, Binding: d.binding(), GatewayKey: s.GatewayKey, Sealed: s.Secret})
	if err != nil {
		return nil, err
	}
	if json.Unmarshal(text, (*plainSecret)(&o.Secret)) != nil { // The JSON error is dropped because it might quote the secret.
		return nil, d.fail(foci.Corrupt, "this version of Foci cannot read the secret", "upgrade Foci")
	}
	return o, nil
}
