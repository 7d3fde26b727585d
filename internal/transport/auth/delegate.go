package auth

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"strconv"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/rights"
)

// Delegate returns the credentials of a client on whose behalf this process connects to the cluster. The caller must
// have authenticated that client. The private key exists only in memory, and the credentials always use the current
// authorities and deny list of c. Delegate fails with Denied if this process cannot sign certificates.
func (c *Certificates) Delegate(name string, r rights.Rights) (*Credentials, error) {
	if err := CheckClientName(name); err != nil {
		return nil, err
	}
	_, leaf, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		return nil, foci.Errorf(foci.Internal, "generating a private key: %w", err)
	}
	certs, err := newCertificates(nil, c.now, &delegatedSource{c, Name{Cluster: c.Name().Cluster, Client: name, Rights: r}, leaf})
	if err != nil {
		return nil, err
	}
	certs.denied.Store(c.denied.Load())
	return WithCertificates(certs, nil), nil
}

// delegatedSource signs a client's certificate with the issuing key of other certificates.
type delegatedSource struct {
	issuer   *Certificates
	identity Name
	leaf     ed25519.PrivateKey
}

func (s *delegatedSource) read(now time.Time) (*certSet, error) {
	from := s.issuer.current()
	if from.signer == nil {
		return nil, &foci.Error{
			Kind: foci.Denied, Msg: "this node cannot sign a certificate for " + s.identity.Client + ": it has no issuing key",
			Fix: "set issuing_key under [tls] in foci.toml",
		}
	}
	der, err := from.signer.sign(s.identity, s.identity.Client, s.leaf.Public(), now)
	if err != nil {
		return nil, err
	}
	leaf, err := x509.ParseCertificate(der)
	if err != nil {
		return nil, foci.Errorf(foci.Internal, "the certificate of %s: %w", s.identity.Client, err)
	}
	return newCertSet(tls.Certificate{Certificate: [][]byte{der}, PrivateKey: s.leaf, Leaf: leaf}, from.authorities)
}

func (s *delegatedSource) stamp(time.Time) string {
	s.issuer.current() // This call reloads the issuer's files.
	return strconv.FormatUint(s.issuer.changes.Load(), 10)
}

func (s *delegatedSource) needsReissue(own *x509.Certificate, now time.Time) bool {
	return renewalDue(own, now)
}
