package auth

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// maxPEM is the maximum size of a certificate file, in bytes.
const maxPEM = 256 << 10

// certSet is one version of the process's certificate, private key and trusted authorities. A reload
// creates a new version.
type certSet struct {
	name        Name
	own         tls.Certificate
	authorities []*x509.Certificate // in source order
	roots       *x509.CertPool
	signer      *Authority // nil if this process cannot sign certificates
	successions []succession
	listen      *tls.Config
	dial        *tls.Config
	dialMember  *tls.Config // dialMember is like dial, and offers memberProtocol.
}

// parse parses the PEM contents of the certificate, key and CA files.
func parse(certPEM, keyPEM, caPEM []byte) (*certSet, error) {
	own, err := tls.X509KeyPair(certPEM, keyPEM)
	if err != nil {
		return nil, foci.Errorf(foci.Invalid, "certificate and private key: %w", err)
	}
	authorities, err := parseCertificates(caPEM)
	if err != nil {
		return nil, err
	}
	return newCertSet(own, authorities)
}

// newCertSet combines the process's own certificate with the trusted authorities.
func newCertSet(own tls.Certificate, authorities []*x509.Certificate) (*certSet, error) {
	l := &certSet{own: own, authorities: authorities, roots: x509.NewCertPool()}
	switch {
	case len(authorities) == 0:
		return nil, foci.Errorf(foci.Invalid, "the CA file contains no PEM certificate")
	case len(authorities) > wire.MaxAuthorities:
		return nil, foci.Errorf(foci.TooLarge, "the CA file contains %d certificates, want at most %d", len(authorities), wire.MaxAuthorities)
	case own.Leaf == nil:
		return nil, foci.Errorf(foci.Invalid, "the certificate cannot be read")
	}
	for _, a := range authorities {
		l.roots.AddCert(a)
	}
	var err error
	if l.name, err = nameOf(own.Leaf); err != nil {
		return nil, foci.Errorf(foci.Invalid, "the certificate of this process: %w", err)
	}
	return l, nil
}

// configure builds the TLS configurations. Peers are validated by [Certificates.check], not by
// host name.
func (c *Certificates) configure(l *certSet) {
	both := tls.Config{
		MinVersion:   tls.VersionTLS13,
		Certificates: []tls.Certificate{l.own},
		// Bulk transfers need full-size records, and pings fit in a record of any size.
		DynamicRecordSizingDisabled: true,
	}
	l.listen = both.Clone()
	l.listen.Certificates = []tls.Certificate{l.endorsed()}
	// Accept any certificate here and validate it after the handshake. The client
	// can then be told what is wrong with its certificate, which a TLS alert cannot
	// express.
	l.listen.ClientAuth = tls.RequireAnyClientCert
	l.dial = both.Clone()
	l.dial.InsecureSkipVerify = true // VerifyConnection below verifies the certificate instead, because nodes have no host names
	l.dial.ClientSessionCache = tls.NewLRUClientSessionCache(sessionCacheSize)
	l.dial.VerifyConnection = func(s tls.ConnectionState) error {
		_, err := c.check(c.cur.Load(), s.PeerCertificates, x509.ExtKeyUsageServerAuth, c.now())
		return err
	}
	l.dialMember = l.dial.Clone()
	l.dialMember.NextProtos = []string{memberProtocol}
	l.listen.NextProtos = l.dialMember.NextProtos
}

// memberProtocol is the ALPN name by which a node says that it expects a member of its own cluster. If the listening
// node has another cluster key, the caller ends the handshake before it sends its own certificate. This name is then
// all that the listening node learns about the caller.
const memberProtocol = "foci-member"

// maxChain is the longest certificate chain that a peer may present, including
// intermediates. It limits the signature checks that an unauthenticated peer
// can cause.
const maxChain = 3

// sessionCacheSize is the size of the cache for TLS session resumption.
const sessionCacheSize = 1024

// check verifies the certificates of a peer and reads its name.
func (c *Certificates) check(l *certSet, chain []*x509.Certificate, use x509.ExtKeyUsage, now time.Time) (Name, error) {
	switch {
	case len(chain) == 0:
		return Name{}, foci.Errorf(foci.Denied, "there is no certificate")
	case len(chain) > maxChain:
		return Name{}, foci.Errorf(foci.Denied, "the certificate chain has %d certificates, want at most %d", len(chain), maxChain)
	}
	intermediates := x509.NewCertPool()
	for _, c := range chain[1:] {
		intermediates.AddCert(c)
	}
	leaf := chain[0]
	when := now
	if now.After(leaf.NotAfter) && !isExpired(leaf, now) {
		when = leaf.NotAfter
	}
	options := x509.VerifyOptions{
		Roots: l.roots, Intermediates: intermediates, CurrentTime: when, KeyUsages: []x509.ExtKeyUsage{use},
	}
	_, err := leaf.Verify(options)
	if err != nil && !c.isInherited(l, chain, options, now) {
		return Name{}, untrustedError(err, leaf, now)
	}
	n, err := nameOf(leaf)
	if err == nil {
		err = cmp.Or(c.checkRevoked(n.Principal(), leaf.SerialNumber.Bytes()), c.denied.Load().check(leaf, n))
	}
	return n, err
}

// untrustedError returns the error for a certificate that failed verification.
func untrustedError(err error, leaf *x509.Certificate, now time.Time) error {
	var invalid x509.CertificateInvalidError
	var unknown x509.UnknownAuthorityError
	switch {
	case errors.As(err, &invalid) && invalid.Reason == x509.Expired && now.After(leaf.NotAfter):
		return expired(leaf)
	case errors.As(err, &unknown):
		return &foci.Error{
			Kind: foci.Denied, Msg: "the certificate was not issued by a trusted authority (cluster key or CA)", Err: err,
			Fix: "check that both sides use the same cluster key or CA, or create a new credential from the one in use",
		}
	}
	return foci.Errorf(foci.Denied, "the certificate is not valid: %w", err)
}

func expired(leaf *x509.Certificate) error {
	return &foci.Error{
		Kind: foci.Denied, Msg: "the certificate expired at " + leaf.NotAfter.UTC().Format(time.RFC3339),
		Fix: "create a new certificate with foci client-credential or foci node certificate; if the old one should still be valid, check the clock",
	}
}

// splitBundle splits a client's credential file. The certificates before the
// private key are the client's, and those after it are the CA's.
func splitBundle(text []byte) (cert, key, ca []byte, err error) {
	for rest := text; ; {
		var b *pem.Block
		if b, rest = pem.Decode(rest); b == nil {
			break
		}
		switch {
		case b.Type == "CERTIFICATE" && key == nil:
			cert = append(cert, pem.EncodeToMemory(b)...)
		case b.Type == "CERTIFICATE":
			ca = append(ca, pem.EncodeToMemory(b)...)
		case key == nil:
			key = pem.EncodeToMemory(b)
		default:
			return nil, nil, nil, foci.Errorf(foci.Invalid, "the credential contains more than one private key")
		}
	}
	if cert == nil || key == nil || ca == nil {
		return nil, nil, nil, foci.Errorf(foci.Invalid, "a certificate credential must have three parts in this order: the client's certificate, its private key, the CA certificate")
	}
	return cert, key, ca, nil
}
