// Package s3ca is the certificate authority from which S3 gateways get their certificates. It uses ECDSA, because browsers
// refuse the Ed25519 authority of the mesh.
//
// The authority's certificate has name constraints. They permit private IP addresses, and the other names that the
// gateways have needed so far. When a gateway needs a further name, [Authority.Permit] signs a wider certificate with the same
// key and subject. A client with the earlier certificate therefore keeps working under the earlier names.
//
// An Authority is immutable. The package has no goroutines or locks.
package s3ca

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/hpke"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"net/netip"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/transport/auth"
)

// File is the name under which a node stores the authority's certificate in its directory.
const File = "s3-ca.pem"

const (
	// purpose is the sealing purpose of the authority's key. It differs from all purposes for which a node decrypts a
	// secret on request.
	purpose = "foci s3 authority"

	// Lifetime is the time for which a gateway's certificate is valid.
	Lifetime = 90 * 24 * time.Hour
	// backdating lets a client with a slow clock accept a new certificate.
	backdating = 24 * time.Hour
)

// ErrSealed is returned for an authority that none of the given keys can decrypt.
var ErrSealed error = &foci.Error{
	Kind: foci.NotReady, Msg: "the authority for S3 is encrypted with a cluster key that this node does not have",
	Fix: "add that key with foci cluster-key add --old-key; if the key is lost, run foci s3-ca --replace",
}

// Authority is a certificate with its private key.
type Authority struct {
	cert *x509.Certificate
	key  *ecdsa.PrivateKey
}

// New returns an authority with a new key, which permits only localhost and private addresses.
func New() (*Authority, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	// The subject is unique, so that a client can trust several clusters.
	return sign(key, pkix.Name{CommonName: "Foci S3 authority " + rand.Text()[:8]}, constraints{})
}

func sign(key *ecdsa.PrivateKey, subject pkix.Name, c constraints) (*Authority, error) {
	// The certificate never expires, because nobody could renew the clients' copies.
	template := &x509.Certificate{
		Subject: subject, NotBefore: time.Unix(0, 0), NotAfter: time.Date(9999, 12, 31, 23, 59, 59, 0, time.UTC),
		IsCA: true, BasicConstraintsValid: true, MaxPathLenZero: true,
		KeyUsage: x509.KeyUsageCertSign, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	}
	c.applyTo(template)
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return nil, err
	}
	cert, err := x509.ParseCertificate(der)
	return &Authority{cert, key}, err
}

// Open decrypts a stored authority with a node's sealing keys. The "known" argument is an earlier result, or nil. If
// that result has the same private key, Open needs no sealing key, so a node can finish a rotation after the old key
// has been removed from its key file.
func Open(stored *layout.Authority, sealing []hpke.PrivateKey, known *Authority) (*Authority, error) {
	cert, err := x509.ParseCertificate(stored.Cert)
	if err != nil {
		return nil, &foci.Error{Kind: foci.Corrupt, Msg: "the authority for S3 cannot be read", Err: err, Fix: "run foci s3-ca --replace"}
	}
	if known != nil && known.key.PublicKey.Equal(cert.PublicKey) {
		return &Authority{cert, known.key}, nil
	}
	for _, k := range stored.Keys {
		text, _ := auth.UnsealAny(sealing, purpose, k.Sealed) // After an error, text is empty and fails to parse.
		key, err := ecdsa.ParseRawPrivateKey(elliptic.P256(), text)
		if err == nil && key.PublicKey.Equal(cert.PublicKey) {
			return &Authority{cert, key}, nil
		}
	}
	return nil, ErrSealed
}

// Seal returns the stored form of the authority. The result has the given copies of the private key, and a further copy
// for each sealing key that has no copy yet.
func (a *Authority) Seal(copies layout.AuthorityKeys, sealing []hpke.PrivateKey) (*layout.Authority, error) {
	private, err := a.key.Bytes()
	if err != nil {
		return nil, err
	}
	copies = slices.Clip(copies)
	for _, key := range sealing {
		public := key.PublicKey().Bytes()
		if slices.ContainsFunc(copies, func(k layout.AuthorityKey) bool { return bytes.Equal(k.For, public) }) {
			continue
		}
		sealed, err := auth.Seal(public, purpose, private)
		if err != nil {
			return nil, err
		}
		copies = append(copies, layout.AuthorityKey{For: public, Sealed: sealed})
	}
	return &layout.Authority{Cert: a.cert.Raw, Keys: copies[max(0, len(copies)-layout.MaxAuthorityKeys):]}, nil
}

// PEM returns the file that clients must trust.
func PEM(stored *layout.Authority) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: stored.Cert})
}

// Permit returns an authority that also permits the given names, for which [CheckName] has succeeded. It returns the
// receiver if the receiver already permits all of them.
func (a *Authority) Permit(names []string) (*Authority, error) {
	c, isWider := constraintsOf(a.cert), false
	for _, name := range names {
		if !c.permits(name) {
			c.add(name)
			isWider = true
		}
	}
	if !isWider {
		return a, nil
	}
	return sign(a.key, a.cert.Subject, c)
}

// Issue returns a server certificate with a new key. It omits the names that the authority does not permit, because one such
// name would make clients refuse the certificate under all names.
func (a *Authority) Issue(names []string, now time.Time) (*tls.Certificate, error) {
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: "Foci S3 gateway"}, NotBefore: now.Add(-backdating), NotAfter: now.Add(Lifetime),
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}, BasicConstraintsValid: true,
	}
	c := constraintsOf(a.cert)
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		switch ip, err := netip.ParseAddr(name); {
		case !c.permits(name):
		case err == nil:
			template.IPAddresses = append(template.IPAddresses, ip.AsSlice())
		default:
			template.DNSNames = append(template.DNSNames, name)
		}
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	der, err := x509.CreateCertificate(rand.Reader, template, a.cert, key.Public(), a.key)
	if err != nil {
		return nil, err
	}
	leaf, err := x509.ParseCertificate(der)
	return &tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key, Leaf: leaf}, err
}
