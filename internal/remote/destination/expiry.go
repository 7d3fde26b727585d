package destination

import (
	"context"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/transport/auth"
)

// Expiries describes the secrets and CA certificates that have a known expiry. It decrypts every secret, so use the Store of a node.
func (s *Store) Expiries(ctx context.Context) (all []report.Expiry, _ error) {
	for name, err := range s.table().Keys(ctx, "") {
		if err != nil {
			return nil, err
		}
		switch o, err := s.Open(ctx, name); {
		case err == nil:
			all = append(all, auth.BundleExpiry(report.ExpiringDestinationCA, name, o.CA)...)
			all = append(all, o.secretExpiries()...)
		case foci.KindOf(err) != foci.NotFound && foci.KindOf(err) != foci.NotReady: // LockedOut reports a missing cluster key.
			return nil, err
		}
	}
	return all, nil
}

func (o *Opened) secretExpiries() []report.Expiry {
	if o.Kind != Foci {
		text := strings.Join([]string{o.Secret.Token, o.Secret.Authorization, o.Secret.Credential}, " ")
		return auth.TokenExpiries(report.ExpiringDestinationSecret, o.Name, text, o.SecretSet())
	}
	c, err := auth.LoadCredential(&credentialFile{text: []byte(o.Secret.Credential)}, credentialName, nil)
	if err != nil { // The other cluster needs no credential.
		return nil
	}
	all := c.Certificates().Expiries()
	for i := range all {
		all[i].What, all[i].Owner = report.ExpiringDestinationSecret, o.Name
	}
	return all
}
