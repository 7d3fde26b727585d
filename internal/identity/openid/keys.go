package openid

import (
	"cmp"
	"context"
	"crypto"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"sync"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"github.com/go-jose/go-jose/v4"
	"golang.org/x/time/rate"

	"github.com/foci-store/foci/internal/transport/network"
)

// Limits of the cache of keys.
const (
	// KeysMaxAge is how long keys are used before the provider is asked again. Older keys stay in use while the
	// provider is down.
	KeysMaxAge = 5 * time.Minute
	// DownloadInterval is the minimum average time between two downloads from one provider, even if many tokens have
	// an unknown key.
	DownloadInterval = 10 * time.Second
	downloadBurst    = 3
	// refreshWait limits how long a request waits for new keys if the old keys verify its token.
	refreshWait = 2 * time.Second
	// outageMemory is how long a provider counts as down after a failed download. During that time, a request does not
	// wait for new keys if the old keys verify its token.
	outageMemory = time.Minute
	maxKeys      = 128
)

// published holds the documents of a provider. A value is never modified.
type published struct {
	discovery *oidc.Provider // discovery is nil if the document was not needed or never arrived.
	keys      []jose.JSONWebKey
	fetched   time.Time // fetched is the time of the last download that succeeded completely.
	tried     time.Time // tried is the start of the last download.
	err       error     // err is the failure of the last download.
}

func (d *published) isFresh(now time.Time) bool { return now.Sub(d.fetched) < KeysMaxAge }

// isDown reports whether a recent download has failed. An old failure does not count, because the provider may
// since have recovered and withdrawn a key.
func (d *published) isDown(now time.Time) bool {
	return d.err != nil && now.Sub(d.tried) < outageMemory
}

// candidates returns the keys that may have made a signature.
func (d *published) candidates(h jose.Header) (keys []crypto.PublicKey) {
	for _, k := range d.keys {
		if (h.KeyID == "" || k.KeyID == "" || k.KeyID == h.KeyID) && (k.Algorithm == "" || k.Algorithm == h.Algorithm) {
			keys = append(keys, k.Key)
		}
	}
	return keys
}

// download fetches the documents of a provider. If a document cannot be fetched, the cached copy is kept.
func (p *Provider) download(ctx context.Context, client *http.Client, old published, now time.Time) published {
	d := old
	var discoveryErr, keysErr error
	if p.JWKS == "" || p.ClientID != "" {
		if found, err := oidc.NewProvider(oidc.ClientContext(ctx, client), p.Issuer); err != nil {
			discoveryErr = fmt.Errorf("cannot get the discovery document: %w", err)
		} else {
			d.discovery = found
		}
	}
	var address struct {
		JWKS string `json:"jwks_uri"`
	}
	if d.discovery != nil {
		_ = d.discovery.Claims(&address) // This cannot fail, because the library has already decoded the same field.
	}
	if keys, err := fetchKeys(ctx, client, cmp.Or(p.JWKS, address.JWKS)); err != nil {
		keysErr = fmt.Errorf("cannot get the keys: %w", err)
	} else {
		d.keys = keys
	}
	if d.err = cmp.Or(discoveryErr, keysErr); d.err == nil {
		d.fetched = now
	}
	return d
}

func fetchKeys(ctx context.Context, client *http.Client, address string) ([]jose.JSONWebKey, error) {
	if address == "" {
		return nil, errors.New("the discovery document has no jwks_uri")
	}
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return nil, err
	}
	response, err := client.Do(r)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return nil, errors.New(response.Status)
	}
	text, err := io.ReadAll(response.Body)
	if err != nil {
		return nil, err
	}
	return parseKeys(text)
}

// parseKeys returns the public signing keys of a JSON Web Key Set. It skips keys of unknown types.
func parseKeys(text []byte) (keys []jose.JSONWebKey, err error) {
	var set struct {
		Keys []json.RawMessage `json:"keys"`
	}
	if json.Unmarshal(text, &set) != nil || set.Keys == nil || len(set.Keys) > maxKeys {
		return nil, fmt.Errorf("the response is not a set of at most %d keys", maxKeys)
	}
	for _, raw := range set.Keys {
		var k jose.JSONWebKey
		if k.UnmarshalJSON(raw) == nil && k.IsPublic() && k.Valid() && k.Use != "enc" {
			keys = append(keys, k)
		}
	}
	return keys, nil
}

// cache holds the documents of one provider.
type cache struct {
	settings string // settings identifies the settings with which the documents were downloaded.
	limiter  *rate.Limiter

	mu      sync.Mutex
	current *published    // guarded by mu
	running chan struct{} // running is closed when the download ends, and is nil without a download; guarded by mu
}

// settings returns a text that changes whenever cached documents must not be trusted any more.
func (p *Provider) settings() string {
	var bearer time.Time
	if p.sealed.BearerToken != nil {
		bearer = p.sealed.BearerToken.Made
	}
	return fmt.Sprintf("%q %q %q %q %q %v %v", p.addresses(), p.InternalURL, p.JWKS, p.CA, p.ClientID, p.Created, bearer)
}

func newCache(settings string) *cache {
	return &cache{settings: settings, limiter: rate.NewLimiter(rate.Every(DownloadInterval), downloadBurst), current: new(published)}
}

func (c *cache) get() *published {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.current
}

// refresh starts a download unless one is running or the rate limit forbids it, and returns the newest documents.
// If the caller can use the old documents, refresh waits only briefly, and not at all for a provider that is down.
func (c *cache) refresh(ctx context.Context, now time.Time, oldUsable bool, download func(old published) published) *published {
	c.mu.Lock()
	old := c.current
	if c.running == nil && c.limiter.AllowN(now, 1) {
		c.running = make(chan struct{})
		go func() {
			d := download(*old)
			d.tried = now
			c.mu.Lock()
			defer c.mu.Unlock()
			close(c.running)
			c.current, c.running = &d, nil
		}()
	}
	running := c.running
	c.mu.Unlock()
	if running == nil || oldUsable && old.isDown(now) {
		return old
	}
	var impatient <-chan time.Time
	if oldUsable {
		impatient = time.After(refreshWait)
	}
	select {
	case <-running:
	case <-impatient:
	case <-ctx.Done():
	}
	return c.get()
}

// Check downloads the documents of a provider, and returns the number of signing keys. The caller must supply the
// bearer token if the provider has one, because only the nodes can decrypt the stored token.
func (p *Provider) Check(ctx context.Context, n network.Network, bearer *string) (keys int, err error) {
	if bearer == nil && p.sealed.BearerToken != nil {
		return 0, p.refuseField("bearer_token", "only the nodes can decrypt the stored bearer token", "pass the token", "--bearer-token FILE")
	}
	d := p.download(ctx, p.httpClient(n, *cmp.Or(bearer, new(""))), published{}, time.Now())
	if d.err == nil && len(d.keys) == 0 {
		d.err = errors.New("the provider publishes no public signing key")
	}
	if d.err == nil && p.ClientID != "" {
		d.err = p.checkEndpoints(d.discovery)
	}
	if d.err != nil {
		return 0, p.unavailable(d.err)
	}
	return len(d.keys), nil
}
