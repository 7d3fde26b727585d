package account

import (
	"context"
	"crypto/hpke"
	"crypto/sha256"
	"crypto/subtle"
	"errors"
	"log/slog"
	"strings"
	"sync"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/ttlcache"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/identity/openid"
	"github.com/foci-store/foci/internal/s3proto/sigv4"
	"github.com/foci-store/foci/internal/transport/auth"
)

// Directory finds clients by their access keys and tokens. It is safe for concurrent use.
type Directory struct {
	// Log gets the failures that do not fail a request. By default they are discarded. Set Log before the first use.
	Log *slog.Logger

	keys  *auth.Keys
	users Users
	// reader is like the users field, but its reads may use witnesses. Use it only to fill the caches.
	reader Users
	open   bool // open reports whether the cluster has no key.

	cache    *ttlcache.Map[outcome] // cache is indexed by the access key.
	sessions *ttlcache.Map[outcome] // sessions is indexed by the token.
	records  recordCaches
	verifier *openid.Verifier
	uses     *useRecorder
	unstored *observationQueue

	mu    sync.Mutex
	pairs []hpke.PrivateKey // pairs holds the loaded gateway keys, which decrypt users' secrets.
}

// outcome is the result of a lookup: a client or a denial.
type outcome struct {
	client *Client
	denial error
}

// outcomeOf turns a denial into a value, so that the denial is cached too.
func outcomeOf(c *Client, err error) (outcome, error) {
	if err != nil && foci.KindOf(err) == foci.Denied {
		return outcome{denial: err}, nil
	}
	return outcome{client: c}, err
}

// NewDirectory returns the Directory of a cluster. The keys argument is nil if the cluster has no
// key.
func NewDirectory(keys *auth.Keys, users Users) *Directory {
	open := keys == nil
	if open {
		keys = auth.FixedKeys(Open)
	}
	return &Directory{
		Log: slog.New(slog.DiscardHandler), keys: keys, users: users, reader: users.withWitnesses(), open: open,
		cache: ttlcache.New[outcome](maxCached, CacheTTL), sessions: ttlcache.New[outcome](maxCached, CacheTTL), records: newRecordCaches(),
		verifier: openid.NewVerifier(openid.Store{Session: users.Session}, keys, peer.Of(users.Session.Client()).Network()),
		uses:     newUseRecorder(users.saveUses),
		unstored: &observationQueue{users: users},
	}
}

// withWitnesses returns a copy of u whose reads may use witnesses. A [Directory] uses the copy as its reader.
func (u Users) withWitnesses() Users {
	u.Session = peer.With(u.Session, peer.Options{Witnesses: true})
	return u
}

// IsOpen reports whether the secrets are derived from the well-known key [Open].
func (b *Directory) IsOpen() bool { return b.open }

const (
	maxCached = 1024
	// CacheTTL is how long a server caches a client's rights and secrets. A session's rights are computed from cached
	// records, and are then cached themselves, so a change can take twice CacheTTL to reach a session.
	CacheTTL = time.Second
)

// Find returns the owner of a permanent access key, or fails with Denied if the key is invalid. Find does
// not authenticate: the caller must verify the request's signature with the returned secrets.
func (b *Directory) Find(ctx context.Context, access string, now time.Time) (*Client, error) {
	c, err := b.find(ctx, access, now)
	if err == nil {
		err = c.checkExpiry(now)
	}
	if err != nil {
		return nil, err
	}
	return c, nil
}

// find is like Find, but also returns a client that has expired.
func (b *Directory) find(ctx context.Context, access string, now time.Time) (*Client, error) {
	if len(access) > maxAccess {
		return nil, noKey(access)
	}
	found, err := b.cache.Find(ctx, access, now, func(ctx context.Context) (outcome, error) {
		return outcomeOf(b.lookup(ctx, strings.Clone(access), now)) // A substring would keep all of the request's headers alive.
	})
	if err != nil {
		return nil, err
	}
	return found.client, found.denial
}

// lookup looks up a client after a cache miss.
func (b *Directory) lookup(ctx context.Context, access string, now time.Time) (*Client, error) {
	if owner, _, ok := parseNamedKey(access); ok {
		return b.lookupKey(ctx, access, owner, "", now)
	}
	name, r, err := parse(access)
	if err != nil {
		return nil, err
	}
	user, _, err := b.reader.read(ctx, name)
	switch {
	case err != nil:
		return nil, err
	case user == nil:
		c := &Client{Name: name, Rights: r, named: r.Named(), Identity: Identity{User: name, Derived: access}}
		c.setSecrets(b.derived(access, now))
		c.Identity.Secret = c.proofs[0].fingerprint
		return c, nil
	case user.Claim != nil:
		return b.lookupKey(ctx, access, user.Claim.Owner, user.Claim.KeyID, now)
	case len(user.Secrets) == 0 || user.Disabled || access != name:
		return nil, noKey(access)
	case user.Held:
		return nil, ErrHeld
	}
	return b.userClient(ctx, user, now)
}

// plainSecret is a decrypted or derived secret.
type plainSecret struct{ text, fingerprint string }

// proof recognizes one secret.
type proof struct {
	sum         [sha256.Size]byte // sum recognizes the secret's text.
	signing     *sigv4.Secrets    // signing recognizes the secret's signatures.
	fingerprint string
}

func (c *Client) setSecrets(secrets []plainSecret) {
	var texts []string
	for _, s := range secrets {
		texts = append(texts, s.text)
		c.proofs = append(c.proofs, proof{sha256.Sum256([]byte(s.text)), sigv4.NewSecrets(s.text), s.fingerprint})
	}
	c.Secrets = sigv4.NewSecrets(texts...)
}

// provedBy returns a copy of the client whose access ends when the given secret is revoked.
func (c *Client) provedBy(p proof) *Client {
	proved := *c
	if c.Identity.KeyID == "" && c.Session == nil { // A named key or a session has only one secret.
		proved.Identity.Secret = p.fingerprint
	}
	return &proved
}

// Signer calls the verify function with each of the client's secrets, and returns a copy of the client that is bound to
// the first secret that verify accepts. Pass that client to [Directory.Issue]. Otherwise the holder of a user's
// previous secret would get a session that lasts as long as the current secret.
func (c *Client) Signer(verify func(*sigv4.Secrets) error) (*Client, error) {
	err := foci.Errorf(foci.Denied, "%w", ErrWrongSecret)
	for _, p := range c.proofs {
		if err = verify(p.signing); err == nil {
			return c.provedBy(p), nil
		}
	}
	return nil, err
}

// derived returns the secrets of a derived key pair, one for each valid cluster key.
func (b *Directory) derived(access string, now time.Time) (secrets []plainSecret) {
	for _, derived := range b.keys.Derive(label+access, now) {
		text := secret(derived)
		secrets = append(secrets, plainSecret{text, fingerprint(text)})
	}
	return secrets
}

// Authenticate returns the owner of a permanent key pair, for a login. It fails with [ErrWrongSecret], which does not
// reveal whether the access key exists, or with [ErrExpired] or [ErrHeld]. The caller must check the deny list.
func (b *Directory) Authenticate(ctx context.Context, access, secret string, now time.Time) (*Client, error) {
	wrong := foci.Errorf(foci.Denied, "%w", ErrWrongSecret)
	c, err := b.find(ctx, access, now)
	switch {
	case err != nil && foci.KindOf(err) == foci.Denied && !errors.Is(err, ErrHeld):
		return nil, wrong
	case err != nil:
		return nil, err
	}
	sum := sha256.Sum256([]byte(secret))
	for _, p := range c.proofs {
		if subtle.ConstantTimeCompare(p.sum[:], sum[:]) != 1 {
			continue
		}
		if err := c.checkExpiry(now); err != nil {
			return nil, err
		}
		b.NoteUse(c, now)
		return c.provedBy(p), nil
	}
	return nil, wrong
}
