package auth

import (
	"crypto"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// Digest returns a hash of the ordered list of trusted authorities. A node
// sends it in its welcome, so that clients notice a change.
func (c *Certificates) Digest() []byte {
	return binary.LittleEndian.AppendUint64(nil, c.current().digest())
}

func (l *certSet) digest() uint64 {
	h := sha256.New()
	for _, a := range l.authorities {
		h.Write(a.Raw) // never fails
	}
	return binary.LittleEndian.Uint64(h.Sum(nil)) | 1 // never 0, which means no digest
}

// ObserveDigest records the digest of trusted authorities that a node sent in its welcome.
func (c *Certificates) ObserveDigest(digest []byte) {
	if len(digest) == 8 {
		c.nodeDigest.Store(binary.LittleEndian.Uint64(digest))
	}
}

// Due reports whether this process should ask a node to renew its certificate.
// That is the case after two thirds of the certificate's lifetime, or when a
// client's trusted authorities differ from the nodes'.
func (c *Certificates) Due() bool {
	from, is := c.source.(renewableSource)
	if !is {
		return false // a holder of the cluster key signs its own new certificate
	}
	l, heard := c.current(), c.nodeDigest.Load()
	return renewalDue(l.own.Leaf, c.now()) || from.updatesAuthorities() && heard != 0 && heard != l.digest()
}

// CheckStorable fails if the certificate comes from a client's credential file that cannot be replaced.
func (c *Certificates) CheckStorable() error {
	if s, ok := c.source.(*bundleSource); ok {
		return s.fs.CheckReplaceable(s.path)
	}
	return nil
}

// Renewal is a request for a certificate.
type Renewal struct {
	Request wire.Renew
	key     crypto.Signer
}

// NewRenewal prepares a request for a certificate.
func (c *Certificates) NewRenewal() (*Renewal, error) {
	from, is := c.source.(renewableSource)
	own, signs := c.current().own.PrivateKey.(crypto.Signer)
	if !is || !signs {
		return nil, foci.Errorf(foci.Internal, "this certificate cannot be renewed through a node")
	}
	key, err := from.nextKey(own)
	if err != nil {
		return nil, foci.Errorf(foci.Internal, "generating a private key: %w", err)
	}
	public, err := x509.MarshalPKIXPublicKey(key.Public())
	if err != nil {
		return nil, foci.Errorf(foci.Internal, "writing a public key: %w", err)
	}
	return &Renewal{wire.Renew{PublicKey: public}, key}, nil
}

// Adopt installs and stores a renewed certificate. If storing fails, it logs the error and uses the certificate until
// the process exits. It fails with Denied if the certificate is for another identity. It also fails with Denied unless
// an authority that is already trusted has signed the certificate, because only a trusted authority is allowed to
// introduce new authorities.
func (c *Certificates) Adopt(r *Renewal, a *wire.Renewed) error {
	l, err := c.parseRenewal(r, a)
	if err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.adopt(l)
	if err := c.source.(renewableSource).store(l); err != nil {
		c.log.Warn("the renewed certificate cannot be stored; it is used until this process ends", "name", l.name, "err", err)
	} else {
		c.stored.Store(l.own.Leaf)
	}
	c.loadedStamp = c.source.stamp(c.now())
	c.log.Info("certificate renewed", "name", l.name, "ends", l.own.Leaf.NotAfter)
	return nil
}

// RenewOwn renews the process's certificate with its own issuing key.
func (c *Certificates) RenewOwn(r *Renewal) error {
	l := c.current()
	der, err := l.signer.sign(l.name, string(l.name.Principal()), r.key.Public(), c.now())
	if err != nil {
		return err
	}
	return c.Adopt(r, &wire.Renewed{Certificate: der})
}

// parseRenewal validates a renewal response and returns the new certificate and authorities in it.
func (c *Certificates) parseRenewal(r *Renewal, a *wire.Renewed) (*certSet, error) {
	old := c.cur.Load()
	leaf, err := x509.ParseCertificate(a.Certificate)
	if err != nil {
		return nil, foci.Errorf(foci.Denied, "the renewed certificate cannot be read: %w", err)
	}
	if !samePublicKey(r.key.Public(), leaf.PublicKey) {
		return nil, foci.Errorf(foci.Denied, "the renewed certificate does not match this process's private key")
	}
	authorities := old.authorities
	if c.source.(renewableSource).updatesAuthorities() {
		authorities = nil
		for _, der := range a.Authorities {
			ca, err := x509.ParseCertificate(der)
			if err != nil || !ca.IsCA {
				return nil, foci.Errorf(foci.Denied, "an authority that came with the renewed certificate cannot be used")
			}
			authorities = append(authorities, ca)
		}
	}
	l, err := newCertSet(tls.Certificate{Certificate: [][]byte{a.Certificate}, PrivateKey: r.key, Leaf: leaf}, authorities)
	if err != nil {
		return nil, err
	}
	l.signer = old.signer
	if !l.name.Equal(old.name) {
		return nil, foci.Errorf(foci.Denied, "the renewed certificate is for %v with rights %q, but the current one is for %v with rights %q", l.name, l.name.Rights, old.name, old.name.Rights)
	}
	for _, by := range []*certSet{old, l} {
		if _, err := c.check(by, []*x509.Certificate{leaf}, x509.ExtKeyUsageClientAuth, c.now()); err != nil {
			return nil, foci.Errorf(foci.Denied, "the renewed certificate: %w", err)
		}
	}
	return l, nil
}

// Valid fails with Denied if the peer's certificate has become invalid. Unlike
// [Certificates.Validate], it always verifies the signatures and does not modify s.
func (c *Certificates) Valid(s *PeerCertificate) error {
	_, err := c.check(c.current(), s.chain, s.use, c.now())
	return err
}
