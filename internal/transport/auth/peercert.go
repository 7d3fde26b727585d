package auth

import (
	"crypto/x509"
)

// PeerCertificate is the certificate that a peer presented in its TLS handshake. It is kept
// while the channel is open, so that it can be validated again. A nil *PeerCertificate means
// no certificate.
type PeerCertificate struct {
	name        Name
	chain       []*x509.Certificate
	use         x509.ExtKeyUsage
	validatedAt uint64 // Certificates.changes at the last validation
}

// Name returns the identity in the certificate, or the zero Name if there is no certificate.
func (s *PeerCertificate) Name() Name {
	if s == nil {
		return Name{}
	}
	return s.name
}

// Validate returns Denied if a previously accepted certificate has become invalid.
// It verifies signatures only if the authorities or the deny list may have
// changed.
func (c *Certificates) Validate(s *PeerCertificate) error {
	c.current()                 // reload changed files
	changes := c.changes.Load() // load first, so that a concurrent change causes another validation
	l, now := c.cur.Load(), c.now()
	if s.validatedAt == changes {
		if isExpired(s.chain[0], now) {
			return expired(s.chain[0])
		}
		return nil
	}
	if _, err := c.check(l, s.chain, s.use, now); err != nil {
		return err
	}
	s.validatedAt = changes
	return nil
}
