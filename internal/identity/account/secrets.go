package account

import (
	"context"
	"crypto/hpke"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/remote/sealing"
	"github.com/foci-store/foci/internal/transport/auth"
)

// ErrKeyLost reports that a server lacks the cluster key that protects a user's secrets.
var ErrKeyLost error = &foci.Error{
	Kind: foci.NotReady, Msg: "the secret of this user is encrypted with a cluster key that the server does not have",
	Fix: "ask an administrator to run foci doctor",
}

// purpose binds a secret to its user, so a secret that is copied into another user's record is useless.
func purpose(name string) string { return "foci s3 secret " + name }

// userClient returns the client of an existing user, with its secrets.
func (b *Directory) userClient(ctx context.Context, user *User, now time.Time) (*Client, error) {
	r, err := rights.Parse(user.Rights)
	if err != nil {
		return nil, err
	}
	secrets, err := b.decrypt(ctx, "user "+user.Name, purpose(user.Name), user.ValidSecrets(now), now)
	if err != nil {
		return nil, err
	}
	c := &Client{Name: user.Name, Rights: r, named: r.Named(), Identity: Identity{User: user.Name, Secret: secrets[0].fingerprint}, stored: true}
	c.setSecrets(secrets)
	// The resulting client is cached, so bypass the cache for its user groups. Otherwise a change of a user group would
	// take longer to apply than a change of the user.
	return c, resolver{Directory: b, now: now, fresh: true}.restrict(ctx, c, user)
}

// decrypt returns the secrets that the server can decrypt, and fails if it can decrypt none.
func (b *Directory) decrypt(ctx context.Context, owner, purpose string, sealed []Secret, now time.Time) (_ []plainSecret, err error) {
	b.mu.Lock()
	pairs := b.pairs
	b.mu.Unlock()
	secrets, complete := openSecrets(pairs, purpose, sealed), true
	if len(secrets) < len(sealed) { // The gateway keys are not loaded yet, or have changed.
		if pairs, complete, err = b.loadGatewayKeys(ctx, now); err != nil {
			return nil, err
		}
		secrets = openSecrets(pairs, purpose, sealed)
	}
	switch {
	case len(secrets) > 0:
		return secrets, nil
	case complete:
		return nil, foci.Errorf(foci.Corrupt, "the secret of %s cannot be decrypted", owner)
	}
	return nil, ErrKeyLost
}

// openSecrets returns the secrets that the gateway keys can decrypt.
func openSecrets(pairs []hpke.PrivateKey, purpose string, sealed []Secret) (secrets []plainSecret) {
	for _, s := range sealed {
		if text, ok := auth.UnsealAny(pairs, purpose, s.Sealed); ok {
			secrets = append(secrets, plainSecret{string(text), fingerprint(s.Sealed)})
		}
	}
	return secrets
}

// loadGatewayKeys returns the private gateway keys that the cluster keys can open. It also reports whether every
// gateway key was opened.
func (b *Directory) loadGatewayKeys(ctx context.Context, now time.Time) (pairs []hpke.PrivateKey, complete bool, err error) {
	if pairs, complete, err = sealing.PrivateKeys(ctx, b.reader.Session, b.keys, now); err != nil {
		return nil, false, err
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.pairs = pairs
	return pairs, complete, nil
}
