package account

import (
	"context"
	"crypto/hpke"
	"strings"
	"sync"
	"time"

	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/s3/sigv4"
	"github.com/foci-store/foci/internal/s3/ttlcache"
	"github.com/foci-store/foci/internal/transport/auth"
)

// Client is the owner of an access key.
type Client struct {
	Name    string
	Rights  rights.Rights
	Secrets *sigv4.Secrets // Secrets holds all currently valid secrets.
	// Link refers to the certificate of the owner of a share link. It is nil for other access keys.
	Link *auth.Reference

	stored bool // stored reports whether the client is a user with a record.
}

// Principal returns the client's identity in the form that deny lists and certificates use.
func (c *Client) Principal() rights.Principal {
	if c.Link != nil {
		return c.Link.Principal
	}
	return rights.Client(c.Name)
}

// Claimed returns the principal for the log of a request whose signature is not verified. Any name can
// be the access key of a derived pair, so the name could be a secret that was entered in the wrong
// field. Claimed abbreviates such a name.
func (c *Client) Claimed() string {
	if c.stored || c.Link != nil || len(c.Name) < minSecret {
		return string(c.Principal())
	}
	return string(rights.Client(c.Name[:3])) + "…"
}

// Directory finds clients by their access keys. It is safe for concurrent use.
type Directory struct {
	keys  *auth.Keys
	users Users
	open  bool // open reports whether the cluster has no key.

	cache *ttlcache.Map[*Client] // cache maps access keys to clients; nil marks an invalid key.

	mu    sync.Mutex
	pairs []hpke.PrivateKey // pairs holds the loaded gateway keys, which decrypt users' secrets.
}

// NewDirectory returns the Directory of a cluster. The keys argument is nil if the cluster has no
// key.
func NewDirectory(keys *auth.Keys, users Users) *Directory {
	open := keys == nil
	if open {
		keys = auth.FixedKeys(Open)
	}
	return &Directory{keys: keys, users: users, open: open, cache: ttlcache.New[*Client](maxCached, CacheTTL)}
}

// IsOpen reports whether the secrets are derived from the well-known key [Open].
func (b *Directory) IsOpen() bool { return b.open }

const (
	maxCached = 1024
	// CacheTTL is how long a server caches a client's rights and secrets.
	CacheTTL = time.Second
)

// Find returns the owner of an access key, or fails with Denied if the key is invalid. Find does
// not authenticate: the caller must verify the request's signature with the returned secrets.
func (b *Directory) Find(ctx context.Context, access string, now time.Time) (*Client, error) {
	c, err := b.cache.Find(ctx, access, now, func(ctx context.Context) (*Client, error) { return b.lookup(ctx, access, now) })
	if err == nil && c == nil {
		err = noKey(access)
	}
	return c, err
}

// lookup looks up a client after a cache miss.
func (b *Directory) lookup(ctx context.Context, access string, now time.Time) (*Client, error) {
	access = strings.Clone(access) // A substring would keep all of the request's headers alive.
	name, r, err := parse(access)
	if err != nil {
		return nil, err
	}
	c, err := b.find(ctx, name, now)
	switch {
	case err != nil:
		return nil, err
	case c == nil:
		c = &Client{Name: name, Rights: r, Secrets: b.derived(access, now)}
	case c.Secrets == nil || access != name:
		c = nil
	}
	return c, nil
}

// derived returns the secrets of a derived key pair, one for each valid cluster key.
func (b *Directory) derived(access string, now time.Time) *sigv4.Secrets {
	var secrets []string
	for _, derived := range b.keys.Derive(label+access, now) {
		secrets = append(secrets, secret(derived))
	}
	return sigv4.NewSecrets(secrets...)
}
