package auth

import (
	"bytes"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/foci-store/foci/internal/protocol/report"
)

// lastYear is the year in which a certificate without an expiry ends. JSON cannot encode a later time.
const lastYear = 9999

// ChainExpiries describes the certificates of a chain in DER format, except for those that never expire.
func ChainExpiries(what, owner string, chain ...[]byte) (all []report.Expiry) {
	for _, der := range chain {
		if c, err := x509.ParseCertificate(der); err == nil && c.NotAfter.Year() < lastYear {
			all = append(all, report.Expiry{What: what, Owner: owner, Subject: c.Subject.CommonName, Ends: c.NotAfter, Lifetime: c.NotAfter.Sub(c.NotBefore)})
		}
	}
	return all
}

// BundleExpiry parses the trusted authorities in PEM text, and describes the authority that expires last. It ignores
// the other authorities, because they might be unused, as after a rotation.
func BundleExpiry(what, owner, text string) []report.Expiry {
	authorities, _ := parseCertificates([]byte(text)) // A malformed bundle has no known end.
	return ChainExpiries(what, owner, lastToExpire(authorities))
}

// lastToExpire returns a certificate in DER format, or nil if there is none.
func lastToExpire(all []*x509.Certificate) []byte {
	if len(all) == 0 {
		return nil
	}
	return slices.MaxFunc(all, func(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) }).Raw
}

// TokenExpiries describes the words of a secret that are JSON Web Tokens with an expiry. It does not verify them. The
// stored argument is the time at which the secret was stored.
func TokenExpiries(what, owner, secret string, stored time.Time) (all []report.Expiry) {
	limit := float64(time.Date(lastYear, 1, 1, 0, 0, 0, 0, time.UTC).Unix())
	for word := range strings.FieldsSeq(secret) {
		parts := strings.Split(word, ".")
		if len(parts) != 3 {
			continue
		}
		var claims struct{ Exp float64 }
		text, err := base64.RawURLEncoding.DecodeString(parts[1])
		if err != nil || json.Unmarshal(text, &claims) != nil || claims.Exp <= 0 || claims.Exp >= limit {
			continue
		}
		ends := time.Unix(int64(claims.Exp), 0).UTC()
		all = append(all, report.Expiry{What: what, Owner: owner, Ends: ends, Lifetime: max(0, ends.Sub(stored)), Manual: true})
	}
	return all
}

// Expiries describes the stored certificate of this process, and the authorities on which the certificate in use
// depends. A renewal that could not be stored does not count, because the next process starts from the file. If a
// node's certificate file holds the certificate that is in use, the result omits that file, because [Certificates.Ends]
// already describes the certificate. The receiver may be nil.
func (c *Certificates) Expiries() (all []report.Expiry) {
	if c == nil {
		return nil
	}
	l, stored := c.cur.Load(), c.stored.Load()
	file := report.Expiry{What: report.ExpiringCertificateFile, Ends: stored.NotAfter, Lifetime: usualLifetimeOf(stored)}
	if bundle, ok := c.source.(*bundleSource); ok {
		file.What, file.Owner = report.ExpiringCredential, bundle.path
		all = append(all, file)
	} else if stored != l.own.Leaf {
		all = append(all, file)
	}
	all = append(all, ChainExpiries(report.ExpiringAuthority, "", l.own.Certificate[1:]...)...)
	return append(all, ChainExpiries(report.ExpiringAuthority, "", lastToExpire(l.issuers()))...)
}

// issuers returns the trusted authorities that have issued the last certificate of the process's chain.
func (l *certSet) issuers() []*x509.Certificate {
	top, err := x509.ParseCertificate(l.own.Certificate[len(l.own.Certificate)-1])
	if err != nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(l.authorities), func(a *x509.Certificate) bool {
		otherKey := len(top.AuthorityKeyId) > 0 && len(a.SubjectKeyId) > 0 && !bytes.Equal(top.AuthorityKeyId, a.SubjectKeyId)
		return otherKey || !bytes.Equal(top.RawIssuer, a.RawSubject)
	})
}
