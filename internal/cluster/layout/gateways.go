package layout

import (
	"github.com/foci-store/foci"
)

// The values of [Gateways.Scheme].
const (
	SchemeHTTP  = "http"
	SchemeHTTPS = "https"
)

// MaxAuthorityKeys limits the sealed copies of the private key of an [Authority].
const MaxAuthorityKeys = 16

// Gateways holds the settings that all S3 gateways share. They are a part of the layout, so that a gateway knows them
// without a quorum, and after a reinstallation. The value is immutable.
type Gateways struct {
	// Scheme is "http" if the gateways have served plain HTTP by default in an earlier release. A node reads the value
	// once, at its upgrade. Only the pods of the Helm chart keep following it, and only they change it.
	Scheme string `json:"scheme,omitempty"`
	// Authority is nil until a gateway needs a certificate.
	Authority *Authority `json:"authority,omitempty"`
}

// Authority is the certificate authority of the S3 gateways. Only members of the mesh can store an authority. No client
// request carries one, because an administrator could otherwise install a known private key.
type Authority struct {
	Cert []byte        `json:"cert"` // Cert is the certificate in DER.
	Keys AuthorityKeys `json:"keys"` // Keys has a copy of the private key for each cluster key, oldest first.
}

// AuthorityKeys lists the copies of the private key of an [Authority].
type AuthorityKeys []AuthorityKey

// AuthorityKey is a private key that only the holders of one cluster key can decrypt.
type AuthorityKey struct {
	For    []byte `json:"for"` // For is the public sealing key of that cluster key.
	Sealed []byte `json:"sealed"`
}

// UnmarshalJSON limits the length of the list.
func (k *AuthorityKeys) UnmarshalJSON(b []byte) error {
	return decodeList(b, (*[]AuthorityKey)(k), MaxAuthorityKeys, "keys of the S3 authority")
}

// WithGateways returns the successor of l that has the given settings.
func (l *Layout) WithGateways(g Gateways) (*Layout, error) {
	next := newDraft(l)
	next.Gateways = g
	return next.validated()
}

func (v *validator) checkGateways() error {
	switch s, a := v.Gateways.Scheme, v.Gateways.Authority; {
	case s != "" && s != SchemeHTTP && s != SchemeHTTPS:
		return foci.Errorf(foci.Invalid, "the scheme of the S3 gateways is %.20q: want http or https", s)
	case a != nil && (len(a.Cert) == 0 || len(a.Keys) == 0 || len(a.Keys) > MaxAuthorityKeys):
		return foci.Errorf(foci.Invalid, "the S3 authority needs a certificate, and 1 to %d copies of its key", MaxAuthorityKeys)
	}
	return nil
}
