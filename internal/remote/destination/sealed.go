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

// Sealed is a self-contained destination: decrypting its secret needs only the cluster key. A node can store its JSON
// form, and open it while the cluster has no quorum.
type Sealed struct {
	Destination Destination `json:"definition"`
	// Secret is the encrypted secret, or empty. GatewayKey has the encrypted copies of the key that opens it.
	Secret     []byte   `json:"secret,omitempty"`
	GatewayKey [][]byte `json:"gateway_key,omitempty"`
	// URL and URLKey are like Secret and GatewayKey for a webhook's complete URL.
	URL    []byte   `json:"url,omitempty"`
	URLKey [][]byte `json:"url_key,omitempty"`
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
	return s.withKeys(ctx, d)
}

// withKeys adds the keys that open the secrets of a stored definition.
func (s *Store) withKeys(ctx context.Context, d *Destination) (_ *Sealed, err error) {
	sealed := &Sealed{Destination: *d}
	if d.plainURL != "" { // plainURL is not encoded in JSON, so keep the URL in the address.
		sealed.Destination.Address = d.plainURL
	}
	if sealed.Secret, sealed.GatewayKey, err = s.withKey(ctx, d.sealed); err != nil {
		return nil, err
	}
	if sealed.URL, sealed.URLKey, err = s.withKey(ctx, d.sealedURL); err != nil {
		return nil, err
	}
	return sealed, nil
}

// withKey returns the ciphertext of a secret, which may be nil, and the copies of the key that opens it.
func (s *Store) withKey(ctx context.Context, secret *sealing.Secret) (sealed []byte, key [][]byte, err error) {
	if secret == nil {
		return nil, nil, nil
	}
	key, err = sealing.SealedKey(ctx, s.session, *secret)
	return secret.Sealed, key[:min(len(key), wire.MaxGatewayCopies)], err
}

// Open decrypts the secret with a node's cluster keys, and makes no request. The keys argument is nil if the cluster
// has no key. The destination is reached over the network n.
func (s *Sealed) Open(keys *auth.Keys, n network.Network) (*Opened, error) {
	return s.open(n, func(q *wire.OpenSecret) ([]byte, error) { return unsealWith(keys, q) })
}

func unsealWith(keys *auth.Keys, q *wire.OpenSecret) ([]byte, error) {
	return keys.OpenDestination(time.Now(), q.Destination, q.Binding, q.GatewayKey, q.Sealed)
}

// unsealer decrypts one secret.
type unsealer func(*wire.OpenSecret) ([]byte, error)

func (s *Store) unsealer(ctx context.Context) unsealer {
	return func(q *wire.OpenSecret) ([]byte, error) { return s.unseal(ctx, q) }
}

// address returns the complete address, including a webhook's path and query.
func (s *Sealed) address(unseal unsealer) (string, error) {
	d := &s.Destination
	if len(s.URL) == 0 {
		return d.Address, nil
	}
	url, err := unseal(&wire.OpenSecret{Destination: d.Name, Binding: d.urlBinding(), GatewayKey: s.URLKey, Sealed: s.URL})
	return string(url), err
}

func (s *Sealed) open(n network.Network, unseal unsealer) (*Opened, error) {
	d := &s.Destination
	if err := d.Validate(); err != nil {
		return nil, err
	}
	o := &Opened{Destination: *d, Network: n}
	if d.sealed == nil && len(s.Secret) == 0 {
		return o, o.Secret.validate(d.Kind)
	}
	address, err := s.address(unseal)
	if err != nil {
		return nil, err
	}
	text, err := unseal(&wire.OpenSecret{Destination: d.Name, Binding: d.binding(address), GatewayKey: s.GatewayKey, Sealed: s.Secret})
	if err != nil {
		return nil, err
	}
	if json.Unmarshal(text, (*plainSecret)(&o.Secret)) != nil { // The JSON error is dropped because it might quote the secret.
		return nil, d.fail(foci.Corrupt, "this version of Foci cannot read the secret", "upgrade Foci")
	}
	o.Address = d.ShownAddress()
	if o.Address != address {
		o.Secret.URL = address
	}
	return o, nil
}
