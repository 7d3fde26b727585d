package auth

import (
	"bytes"
	"cmp"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"math/big"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/rights"
)

// Certificate lifetimes. To revoke a certificate earlier, put it on the deny
// list. To revoke an authority, rotate its key.
const (
	authorityLife   = 10 * 365 * 24 * time.Hour
	certificateLife = 90 * 24 * time.Hour
	// clockSkew is the tolerated clock skew. A certificate's validity is extended by this much at both
	// ends: before it was issued and after it expires. See isExpired for short-lived certificates.
	clockSkew = 48 * time.Hour
)

// Authority signs the certificates of one cluster.
type Authority struct {
	cluster  string // AnyCluster if the authority is derived from a cluster key
	cert     *x509.Certificate
	key      crypto.Signer
	lifetime time.Duration // lifetime applies to the certificates that the authority signs. Zero means certificateLife.
}

// NewAuthority generates an authority for a cluster, independent of any cluster
// key.
func NewAuthority(cluster string, now time.Time) (*Authority, error) {
	if err := CheckName(cluster); err != nil {
		return nil, err
	}
	_, key, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		return nil, foci.Errorf(foci.Internal, "generating a private key: %w", err)
	}
	return newAuthority(cluster, key, &x509.Certificate{
		SerialNumber: serial(),
		Subject:      pkix.Name{CommonName: "foci " + cluster, Organization: []string{cluster}},
		NotBefore:    now.Add(-clockSkew),
		NotAfter:     now.Add(authorityLife),
	})
}

// newAuthority self-signs the authority's certificate.
func newAuthority(cluster string, key crypto.Signer, c *x509.Certificate) (*Authority, error) {
	c.KeyUsage, c.IsCA, c.MaxPathLenZero, c.BasicConstraintsValid = x509.KeyUsageCertSign, true, true, true
	a := &Authority{cluster: cluster, key: key}
	der, err := x509.CreateCertificate(rand.Reader, c, c, key.Public(), key)
	if err == nil {
		a.cert, err = x509.ParseCertificate(der)
	}
	if err != nil {
		return nil, foci.Errorf(foci.Internal, "creating the authority's certificate: %w", err)
	}
	return a, nil
}

// ParseAuthority parses an authority from its PEM certificate and private key. If certPEM holds
// several certificates, ParseAuthority uses the certificate that matches the key.
func ParseAuthority(certPEM, keyPEM []byte) (*Authority, error) {
	secret, _ := pem.Decode(keyPEM)
	if secret == nil {
		return nil, foci.Errorf(foci.Invalid, "the authority's private key is not PEM")
	}
	k, err := x509.ParsePKCS8PrivateKey(secret.Bytes)
	if err != nil {
		return nil, foci.Errorf(foci.Invalid, "the authority's private key: %w", err)
	}
	key, is := k.(crypto.Signer)
	if !is || !goodPublicKey(key.Public()) {
		return nil, foci.Errorf(foci.Invalid, "the authority's private key is neither Ed25519 nor ECDSA")
	}
	certs, err := parseCertificates(certPEM)
	if err != nil {
		return nil, err
	}
	for _, c := range certs {
		if c.IsCA && len(c.Subject.Organization) == 1 && samePublicKey(key.Public(), c.PublicKey) {
			return &Authority{cluster: c.Subject.Organization[0], cert: c, key: key}, nil
		}
	}
	return nil, foci.Errorf(foci.Invalid, "the certificate and private key do not belong to an authority that foci created")
}

// goodPublicKey reports whether certificates may be issued for a key of this type.
func goodPublicKey(k crypto.PublicKey) bool {
	switch k.(type) {
	case ed25519.PublicKey, *ecdsa.PublicKey:
		return true
	}
	return false
}

func samePublicKey(a, b crypto.PublicKey) bool {
	e, is := a.(interface{ Equal(crypto.PublicKey) bool })
	return is && e.Equal(b)
}

// parseCertificates parses the certificates in PEM text. It ignores other PEM blocks.
func parseCertificates(text []byte) (out []*x509.Certificate, err error) {
	for b, rest := pem.Decode(text); b != nil; b, rest = pem.Decode(rest) {
		if b.Type != "CERTIFICATE" {
			continue
		}
		c, err := x509.ParseCertificate(b.Bytes)
		if err != nil {
			return nil, foci.Errorf(foci.Invalid, "a certificate cannot be read: %w", err)
		}
		out = append(out, c)
	}
	return out, nil
}

// Cluster is the name of the authority's cluster, or AnyCluster.
func (a *Authority) Cluster() string { return a.cluster }

// Cert returns the authority's certificate as PEM, for peers to trust.
func (a *Authority) Cert() []byte { return certPEM(a.cert.Raw) }

// Key returns the authority's private key as PEM. Its holder can issue member
// certificates.
func (a *Authority) Key() ([]byte, error) { return keyPEM(a.key) }

// Node issues a certificate for a node, and returns the certificate and its private key as PEM.
func (a *Authority) Node(id foci.NodeID, name string, now time.Time) (cert, key []byte, err error) {
	return a.issue(Name{Cluster: a.cluster, Node: id}, name, now)
}

// Client issues a credential file for a client with the given rights. The file holds the client's
// certificate, its private key and the authority's certificate.
func (a *Authority) Client(name string, r rights.Rights, now time.Time) ([]byte, error) {
	if err := CheckClientName(name); err != nil {
		return nil, err
	}
	cert, key, err := a.issue(Name{Cluster: a.cluster, Client: name, Rights: r}, name, now)
	if err != nil {
		return nil, err
	}
	return bundleText(name, r, cert, key, a.Cert()), nil
}

// bundleText returns the content of a client's credential file.
func bundleText(name string, r rights.Rights, cert, key, ca []byte) []byte {
	header := fmt.Sprintf("# Foci client credential of %s, rights %q. Give it with --credential or FOCI_CREDENTIAL; a node cannot use it.\n", name, r)
	return slices.Concat([]byte(header), cert, key, ca)
}

// issue generates a private key and signs a certificate for it.
func (a *Authority) issue(identity Name, commonName string, now time.Time) (cert, key []byte, err error) {
	public, secret, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		return nil, nil, foci.Errorf(foci.Internal, "generating a private key: %w", err)
	}
	der, err := a.sign(identity, commonName, public, now)
	if err != nil {
		return nil, nil, err
	}
	key, err = keyPEM(secret)
	return certPEM(der), key, err
}

// sign issues a certificate that binds an identity to a public key.
func (a *Authority) sign(identity Name, commonName string, public crypto.PublicKey, now time.Time) ([]byte, error) {
	uris, err := identity.uris()
	if err != nil {
		return nil, err
	}
	uses := []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}
	if !identity.Node.IsZero() {
		uses = append(uses, x509.ExtKeyUsageServerAuth)
	}
	c := &x509.Certificate{
		SerialNumber: serial(),
		Subject:      pkix.Name{CommonName: commonName, Organization: []string{identity.Cluster}},
		NotBefore:    now.Add(-clockSkew),
		NotAfter:     now.Add(cmp.Or(a.lifetime, certificateLife)),
		KeyUsage:     x509.KeyUsageDigitalSignature,
		ExtKeyUsage:  uses,
		URIs:         uris,
	}
	der, err := x509.CreateCertificate(rand.Reader, c, a.cert, public, a.key)
	if err != nil {
		return nil, foci.Errorf(foci.Internal, "creating the certificate of %v: %w", identity, err)
	}
	return der, nil
}

func certPEM(ders ...[]byte) []byte {
	var b bytes.Buffer
	for _, der := range ders {
		_ = pem.Encode(&b, &pem.Block{Type: "CERTIFICATE", Bytes: der}) // writes to a bytes.Buffer cannot fail
	}
	return b.Bytes()
}

func keyPEM(key crypto.Signer) ([]byte, error) {
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, foci.Errorf(foci.Internal, "writing a private key: %w", err)
	}
	return pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}), nil
}

func serial() *big.Int {
	b := make([]byte, 16)
	_, _ = rand.Read(b) // never fails
	b[0] &= 0x7f
	return new(big.Int).SetBytes(b)
}
