package openid

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/transport/auth"
	"github.com/foci-store/foci/internal/transport/network"
)

// MaxToken limits a token, in bytes.
const MaxToken = 32 << 10

// clockSkew is how far the start of a token's validity may lie in the future.
const clockSkew = time.Minute

// The errors of a [Verifier] wrap one of these errors. They never quote a token or a secret.
var (
	// ErrExpired and ErrInvalid are causes of errors with the kind Denied.
	ErrExpired = errors.New("the OpenID token has expired")
	ErrInvalid = errors.New("the OpenID token is refused")
	// ErrUnavailable is the cause of an error with the kind Unreachable.
	ErrUnavailable = errors.New("the OpenID provider is not available")
)

func invalid(format string, args ...any) error {
	return foci.Errorf(foci.Denied, "%w: %s", ErrInvalid, fmt.Sprintf(format, args...))
}

func (p *Provider) unavailable(cause error) error {
	const maxCause = 400
	text := strconv.QuoteToASCII(cause.Error()) // The cause can include text from the provider.
	text = strings.ReplaceAll(text[1:len(text)-1], `\"`, `"`)
	var advice string
	if host, ok := errors.AsType[unregisteredError](cause); ok {
		advice = "; an administrator who trusts that host can allow it with " + p.allowHostCommand(string(host))
	}
	return foci.Errorf(foci.Unreachable, "%w: provider %s: %.*s%s", ErrUnavailable, p.Name, maxCause, text, advice)
}

// algorithms lists the accepted signature algorithms. All of them use public keys.
var algorithms = []jose.SignatureAlgorithm{
	jose.RS256, jose.RS384, jose.RS512, jose.PS256, jose.PS384, jose.PS512, jose.ES256, jose.ES384, jose.ES512, jose.EdDSA,
}

// Verifier verifies the tokens of providers. It is safe for concurrent use.
type Verifier struct {
	store   Store
	keys    *auth.Keys
	network network.Network

	mu     sync.Mutex
	caches map[string]*cache // caches is indexed by the provider's name; guarded by mu
}

// NewVerifier returns the Verifier of a node, which reaches the providers on n. The keys argument is nil if the
// cluster has no key.
func NewVerifier(store Store, keys *auth.Keys, n network.Network) *Verifier {
	return &Verifier{store: store, keys: keys, network: n, caches: map[string]*cache{}}
}

// Retain drops the cached keys of all providers except the given ones.
func (v *Verifier) Retain(providers []*Provider) {
	v.mu.Lock()
	defer v.mu.Unlock()
	maps.DeleteFunc(v.caches, func(name string, _ *cache) bool {
		return !slices.ContainsFunc(providers, func(p *Provider) bool { return p.Name == name })
	})
}

func (v *Verifier) cache(p *Provider) *cache {
	settings := p.settings()
	v.mu.Lock()
	defer v.mu.Unlock()
	if c := v.caches[p.Name]; c == nil || c.settings != settings {
		v.caches[p.Name] = newCache(settings)
	}
	return v.caches[p.Name]
}

// documents returns the documents of a provider. It asks the provider if the cached documents are old or not
// sufficient.
func (v *Verifier) documents(ctx context.Context, p *Provider, now time.Time, sufficient func(*published) bool) *published {
	c := v.cache(p)
	d := c.get()
	usable := sufficient(d)
	if usable && d.isFresh(now) {
		return d
	}
	return c.refresh(ctx, now, usable, func(old published) published {
		// Other requests wait for the same download, so the first request must not cancel it.
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 3*RequestTimeout)
		defer cancel()
		bearer, err := v.store.open(ctx, v.keys, p, bearerToken, p.sealed.BearerToken)
		if err != nil {
			old.err = err
			return old
		}
		return p.download(ctx, p.httpClient(v.network, bearer), old, now)
	})
}

// unverified holds the parts of a token that select its provider and its key.
type unverified struct {
	raw      string
	header   jose.Header
	Issuer   string       `json:"iss"`
	Audience jwt.Audience `json:"aud"`
	Party    any          `json:"azp"` // Party names the client to which the token was issued, or is nil.
}

func parseToken(raw string) (*unverified, error) {
	if len(raw) > MaxToken {
		return nil, invalid("it is longer than %d KiB", MaxToken>>10)
	}
	signed, err := jose.ParseSignedCompact(raw, algorithms)
	if other, ok := errors.AsType[*jose.ErrUnexpectedSignatureAlgorithm](err); ok {
		if other.Got == "none" {
			return nil, invalid("it is not signed")
		}
		return nil, invalid("it is signed with the algorithm %q, and Foci accepts only RSA, ECDSA and Ed25519 signatures", foci.Clip(string(other.Got)))
	}
	t := &unverified{raw: raw}
	if err != nil || len(signed.Signatures) != 1 || json.Unmarshal(signed.UnsafePayloadWithoutVerification(), t) != nil {
		return nil, invalid("it is not a signed JSON Web Token")
	}
	t.header = signed.Signatures[0].Header
	return t, nil
}

// Verify verifies a token of one of the given providers, and applies that provider's rules.
func (v *Verifier) Verify(ctx context.Context, providers []*Provider, token string, now time.Time) (*Person, error) {
	t, err := parseToken(token)
	if err != nil {
		return nil, err
	}
	err = invalid("no provider is registered for its issuer %q", foci.Clip(t.Issuer))
	for _, p := range providers {
		if p.Issuer != t.Issuer {
			continue
		}
		audience := p.audienceIn(t.Audience)
		if audience == "" {
			err = invalid("its audience %s is not accepted; %s", foci.Clip(fmt.Sprintf("%q", []string(t.Audience))), audienceAdvice)
			continue
		}
		err = p.checkParty(t, audience)
		if err != nil {
			continue // Another provider of this issuer may accept another audience of the token.
		}
		verified, c, err := v.verify(ctx, p, t, audience, now)
		if err != nil {
			return nil, err
		}
		return p.tokenPerson(verified, audience, c), nil
	}
	return nil, err
}

// verify checks the signature, the issuer, the audience and the times of a token.
func (v *Verifier) verify(ctx context.Context, p *Provider, t *unverified, audience string, now time.Time) (*oidc.IDToken, claims, error) {
	keys := &keySet{verifier: v, provider: p, header: t.header, now: now}
	config := &oidc.Config{ClientID: audience, SupportedSigningAlgs: []string{t.header.Algorithm}, Now: func() time.Time { return now }}
	verified, err := oidc.NewVerifier(p.Issuer, keys, config).Verify(ctx, t.raw)
	if keys.err != nil {
		return nil, nil, keys.err
	}
	c := decodeClaims(keys.payload) // The payload is empty unless the signature is valid.
	if err := checkVerified(verified, c, err, now); err != nil {
		return nil, nil, p.refuse(c, err)
	}
	return verified, c, nil
}

// checkVerified turns the library's result into an error of this package, and adds the checks that the library lacks.
func checkVerified(verified *oidc.IDToken, c claims, err error, now time.Time) error {
	if expired, ok := errors.AsType[*oidc.TokenExpiredError](err); ok {
		if expired.Expiry.IsZero() {
			return invalid("it has no expiry")
		}
		return foci.Errorf(foci.Denied, "%w: it was valid until %s", ErrExpired, expired.Expiry.UTC().Format(time.RFC3339))
	}
	for _, text := range c.values("nbf") { // The library tolerates five minutes.
		if seconds, _ := strconv.ParseFloat(text, 64); seconds > float64(now.Add(clockSkew).Unix()) { // The library refuses other text.
			return invalid("it is not valid yet; compare the clocks of the provider and the nodes")
		}
	}
	switch {
	case err != nil:
		return invalid("%.200q", err.Error())
	case !isText(verified.Subject):
		return invalid("its subject is not a text of 1 to %d bytes", MaxText)
	}
	return nil
}

// decodeClaims returns the claims of a JSON object, or no claims for other text.
func decodeClaims(text []byte) (c claims) {
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	if d.Decode(&c) != nil || c == nil {
		return claims{}
	}
	return c
}

// keySet gives the library the cached keys of a provider, for one token. The library's own cache would contact
// the provider for every token with an unknown key, and would trust a withdrawn key indefinitely.
type keySet struct {
	verifier *Verifier
	provider *Provider
	header   jose.Header
	now      time.Time

	payload []byte // payload is set if the signature is valid.
	err     error  // err keeps the failure, which the library reduces to text.
}

// VerifySignature implements [oidc.KeySet].
func (k *keySet) VerifySignature(ctx context.Context, token string) ([]byte, error) {
	var tried *published
	accepts := func(d *published) bool {
		if d != tried {
			tried = d
			k.payload, k.err = (&oidc.StaticKeySet{PublicKeys: d.candidates(k.header)}).VerifySignature(ctx, token)
		}
		return k.err == nil
	}
	switch d := k.verifier.documents(ctx, k.provider, k.now, accepts); {
	case accepts(d):
	case len(d.candidates(k.header)) > 0:
		k.err = invalid("its signature does not match the provider's key")
	case d.err != nil || d.fetched.IsZero():
		k.err = k.provider.unavailable(cmp.Or(d.err, errNoResponse))
	default:
		k.err = invalid("it is signed with the unknown key %q and the algorithm %s", foci.Clip(k.header.KeyID), k.header.Algorithm)
	}
	return k.payload, k.err
}

var errNoResponse = errors.New("it has not responded yet")
