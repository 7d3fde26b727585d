package testprovider

import (
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"maps"
	"strings"
	"time"

	"github.com/go-jose/go-jose/v4"
)

// with merges two sets of claims. A claim in more overrides the same claim in base.
func with(base, more Claims) Claims {
	all := Claims{}
	maps.Copy(all, base)
	maps.Copy(all, more)
	return all
}

func (p *Provider) payload(c Claims) []byte {
	now := time.Now()
	all := with(Claims{"iss": p.Issuer(), "aud": ClientID, "sub": "someone", "iat": now.Unix(), "exp": now.Add(time.Hour).Unix()}, c)
	maps.DeleteFunc(all, func(_ string, value any) bool { return value == nil })
	return must(json.Marshal(all))
}

func sign(key jose.JSONWebKey, payload []byte) string {
	signer := must(jose.NewSigner(jose.SigningKey{Algorithm: jose.SignatureAlgorithm(key.Algorithm), Key: key}, nil))
	return must(must(signer.Sign(payload)).CompactSerialize())
}

func (p *Provider) signingKey() (key jose.JSONWebKey) {
	p.locked(func() { key = p.key })
	return key
}

// Token returns a signed token. By default it has the audience [ClientID] and the subject "someone", and is valid
// for an hour. A claim with the value nil is left out.
func (p *Provider) Token(c Claims) string { return sign(p.signingKey(), p.payload(c)) }

// ForeignToken is like [Provider.Token], but signs with a new key that the provider does not publish.
func (p *Provider) ForeignToken(c Claims) string { return sign(newKey(), p.payload(c)) }

// BadToken is a token that must be refused.
type BadToken struct {
	Name   string
	Token  string
	Reason string // Reason is a part of the expected error.
}

// BadTokens returns tokens with the given claims that each have one defect.
func (p *Provider) BadTokens(c Claims) []BadToken {
	key, encode := p.signingKey(), base64.RawURLEncoding.EncodeToString
	// A careless verifier would use the public key as the secret of an HMAC.
	symmetric := jose.JSONWebKey{Key: must(x509.MarshalPKIXPublicKey(key.Public().Key)), KeyID: key.KeyID, Algorithm: string(jose.HS256)}
	altered := strings.Split(p.Token(with(c, Claims{"sub": "another"})), ".")
	altered[1] = encode(p.payload(c))
	return []BadToken{
		{"expired", p.Token(with(c, Claims{"exp": time.Now().Add(-time.Hour).Unix()})), "has expired"},
		{"not yet valid", p.Token(with(c, Claims{"nbf": time.Now().Add(30 * time.Minute).Unix()})), "not valid yet"},
		{"unsigned", encode([]byte(`{"alg":"none"}`)) + "." + encode(p.payload(c)) + ".", "not signed"},
		{"unknown key", p.ForeignToken(c), "unknown key"},
		{"wrong algorithm", sign(symmetric, p.payload(c)), "HS256"},
		{"other audience", p.Token(with(c, Claims{"aud": "another"})), "audience"},
		{"other issuer", p.Token(with(c, Claims{"iss": p.Issuer() + "/another"})), "issuer"},
		{"altered", strings.Join(altered, "."), "signature does not match"},
	}
}
