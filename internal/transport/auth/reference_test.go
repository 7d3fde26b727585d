package auth

import (
	"crypto/x509"
	"encoding/pem"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/rights"
)

func TestReferenceEndsWithItsCertificateAndAuthority(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	nodeWith := func(keys ...Key) *Certificates {
		c, err := WithKeys(FixedKeys(keys...)).For("test", foci.NodeID{1}, foci.RoleData)
		check(err)
		return c.Certificates()
	}
	oldKey, newKey := Key{1}, Key{2}
	issuedAt := func(at time.Time) *PeerCertificate {
		authority, err := oldKey.Authority()
		check(err)
		bundle, err := authority.Client("alice", rights.Data(), at)
		check(err)
		block, _ := pem.Decode(bundle)
		leaf, err := x509.ParseCertificate(block.Bytes)
		check(err)
		name, err := nameOf(leaf)
		check(err)
		return &PeerCertificate{name: name, chain: []*x509.Certificate{leaf}, use: x509.ExtKeyUsageClientAuth}
	}

	rotating, cert := nodeWith(newKey, oldKey), issuedAt(time.Now())
	r, ends, err := rotating.ReferenceTo(cert)
	check(err)
	if r.Principal != "client/alice" || !ends.Equal(cert.chain[0].NotAfter) {
		t.Errorf("got %+v, which ends at %v", r, ends)
	}
	check(rotating.Revoked(r))
	_, _, expiredErr := rotating.ReferenceTo(issuedAt(time.Now().Add(-certificateLife - time.Hour)))
	for name, err := range map[string]error{
		"the old key is removed":         nodeWith(newKey).Revoked(r),
		"the owner had no certificate":   rotating.Revoked(Reference{}),
		"the node has no authentication": (*Certificates)(nil).Revoked(r),
		"the certificate has expired":    expiredErr,
	} {
		if foci.KindOf(err) != foci.Denied {
			t.Errorf("%s: got %v, want Denied", name, err)
		}
	}
}
