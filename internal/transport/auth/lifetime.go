package auth

import (
	"crypto/x509"
	"time"
)

// The bounds of a configured certificate lifetime.
const (
	MinLifetime = 30 * time.Second
	MaxLifetime = certificateLife
)

// lifetimeOf returns the time from a certificate's issue to its expiry. It assumes that the validity starts clockSkew
// before the issue. Some other authorities do not backdate their certificates. For a short-lived certificate from such
// an authority, the result is zero or negative.
func lifetimeOf(c *x509.Certificate) time.Duration { return c.NotAfter.Sub(c.NotBefore) - clockSkew }

// renewalDue reports whether two thirds of a certificate's lifetime have passed.
func renewalDue(own *x509.Certificate, now time.Time) bool {
	return own.NotAfter.Sub(now) <= lifetimeOf(own)/3
}

// isExpired reports whether a certificate has expired even after allowing for clock skew. The allowance is at most the
// certificate's lifetime, because it would otherwise defeat a short lifetime.
func isExpired(leaf *x509.Certificate, now time.Time) bool {
	allowance := clockSkew
	if lifetime := lifetimeOf(leaf); lifetime > 0 {
		allowance = min(allowance, lifetime)
	}
	return now.After(leaf.NotAfter.Add(allowance))
}

// expiresSoon reports whether a certificate should have been renewed long ago.
func expiresSoon(own *x509.Certificate, now time.Time) bool {
	return own.NotAfter.Sub(now) < min(usualLifetimeOf(own), certificateLife)/6
}

// usualLifetimeOf is like lifetimeOf, but returns the default lifetime instead of a result that is too short.
func usualLifetimeOf(c *x509.Certificate) time.Duration {
	if lifetime := lifetimeOf(c); lifetime >= MinLifetime {
		return lifetime
	}
	return certificateLife
}

// Lifetime returns the time from the issue of this process's certificate to its expiry. It is at least [MinLifetime].
func (c *Certificates) Lifetime() time.Duration { return usualLifetimeOf(c.cur.Load().own.Leaf) }

// WithLifetime returns credentials with which a holder of the cluster key signs certificates of the given lifetime. Zero
// selects 90 days. For a separate authority, set [Files.Lifetime] instead.
func (c *Credentials) WithLifetime(lifetime time.Duration) *Credentials {
	changed := *c
	changed.lifetime = lifetime
	return &changed
}
