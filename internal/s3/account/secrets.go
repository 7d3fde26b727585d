package account

import (
	"context"
	"crypto/hpke"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/remote/sealing"
	"github.com/foci-store/foci/internal/s3/sigv4"
	"github.com/foci-store/foci/internal/transport/auth"
)

// ErrKeyLost reports that a server lacks the cluster key that protects a user's secrets.
var ErrKeyLost error = &foci.Error{
	Kind: foci.NotReady, Msg: "the secret of this user is encrypted with a cluster key that the server does not have",
	Fix: "ask an administrator to run foci doctor",
}

// purpose binds a secret to its user, so a secret that is copied into another user's record is useless.
func purpose(name string) string { return "foci s3 secret " + name }

// find returns the user with the given name, or nil if that user has never existed. A removed user has
// no secrets.
func (b *Directory) find(ctx context.Context, name string, now time.Time) (*Client, error) {
	user, _, err := b.users.read(ctx, name)
	if err != nil || user == nil {
		return nil, err
	}
	c := &Client{Name: user.Name, stored: true}
	if len(user.Secrets) == 0 {
		return c, nil
	}
	if c.Rights, err = rights.Parse(user.Rights); err != nil {
		return nil, err
	}
	b.mu.Lock()
	pairs := b.pairs
	b.mu.Unlock()
	secrets, complete := openSecrets(pairs, name, user), true
	if len(secrets) < len(user.Secrets) { // The gateway keys are not loaded yet, or have changed.
		if pairs, complete, err = b.loadGatewayKeys(ctx, now); err != nil {
			return nil, err
		}
		secrets = openSecrets(pairs, name, user)
	}
	switch {
	case len(secrets) > 0:
		c.Secrets = sigv4.NewSecrets(secrets...)
		return c, nil
	case complete:
		return nil, foci.Errorf(foci.Corrupt, "the secret of user %s cannot be decrypted", name)
	}
	return nil, ErrKeyLost
}

// openSecrets returns the secrets of a user that the gateway keys can decrypt.
func openSecrets(pairs []hpke.PrivateKey, name string, user *User) (secrets []string) {
	for _, s := range user.Secrets {
		if text, ok := auth.UnsealAny(pairs, purpose(name), s.Sealed); ok {
			secrets = append(secrets, string(text))
		}
	}
	return secrets
}

// loadGatewayKeys returns the private gateway keys that the cluster keys can open. It also reports whether every
// gateway key was opened.
func (b *Directory) loadGatewayKeys(ctx context.Context, now time.Time) (pairs []hpke.PrivateKey, complete bool, err error) {
	if pairs, complete, err = sealing.PrivateKeys(ctx, b.users.Session, b.keys, now); err != nil {
		return nil, false, err
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.pairs = pairs
	return pairs, complete, nil
}
