package auth

import (
	"crypto/x509"
	"sync"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/rate"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// Renewal rate limits: the rate and burst size for the process, and the minimum
// interval per principal.
const (
	renewalsPerSecond = 5
	renewalPause      = time.Second
	maxRenewals       = 1024 // maximum number of principals whose last renewal time is tracked
)

// Issues reports whether this process can renew certificates.
func (c *Certificates) Issues() bool { return c.current().signer != nil }

// Renew issues a new certificate with the same identity and rights as the
// peer's certificate s. It fails with Denied if this process has no issuing key
// or s is not valid, and with Busy above the rate limits.
func (c *Certificates) Renew(s *PeerCertificate, q *wire.Renew) (*wire.Renewed, error) {
	l := c.current()
	if s == nil || l.signer == nil {
		return nil, &foci.Error{
			Kind: foci.Denied, Msg: "this node cannot renew certificates: it has neither the cluster key nor an issuing key",
			Fix: "use a node whose foci.toml sets key, or issuing_key under [tls]",
		}
	}
	if err := c.Valid(s); err != nil {
		return nil, err
	}
	public, err := x509.ParsePKIXPublicKey(q.PublicKey)
	if err != nil || !goodPublicKey(public) {
		return nil, foci.Errorf(foci.Invalid, "want an Ed25519 or ECDSA public key in PKIX format")
	}
	identity := s.Name()
	if err := c.renewals.admit(identity.Principal(), c.now()); err != nil {
		return nil, err
	}
	identity.Cluster = l.signer.cluster
	a := new(wire.Renewed)
	if a.Certificate, err = l.signer.sign(identity, string(identity.Principal()), public, c.now()); err != nil {
		return nil, err
	}
	for _, ca := range l.authorities {
		a.Authorities = append(a.Authorities, ca.Raw)
	}
	return a, nil
}

// renewalLimiter rate-limits the certificates that are signed for other processes.
type renewalLimiter struct {
	mu    sync.Mutex
	last  map[rights.Principal]time.Time
	total rate.Limiter
}

// admit fails with Busy if a renewal for the principal would exceed a rate limit.
func (r *renewalLimiter) admit(identity rights.Principal, now time.Time) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.last == nil {
		r.last = map[rights.Principal]time.Time{}
	}
	last, known := r.last[identity]
	switch {
	case known && now.Sub(last).Abs() < renewalPause:
		return &foci.Error{Kind: foci.Busy, Msg: "the certificate of " + string(identity) + " was renewed a moment ago", RetryAfter: renewalPause - now.Sub(last).Abs()}
	case !r.total.Allow(now, renewalsPerSecond):
		return &foci.Error{Kind: foci.Busy, Msg: "this node is renewing too many certificates", RetryAfter: time.Second}
	}
	if !known && len(r.last) >= maxRenewals {
		for other := range r.last { // evict any entry; r.total still enforces the rate
			delete(r.last, other)
			break
		}
	}
	r.last[identity] = now
	return nil
}
