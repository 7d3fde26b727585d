package openid

import (
	"context"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/transport/auth"
)

// Expiries describes the bearer tokens and CA certificates that have a known expiry.
func (s Store) Expiries(ctx context.Context, keys *auth.Keys) (all []report.Expiry, _ error) {
	providers, err := s.All(ctx)
	if err != nil {
		return nil, err
	}
	for _, p := range providers {
		all = append(all, auth.BundleExpiry(report.ExpiringProviderCA, p.Name, p.CA)...)
		token, err := s.open(ctx, keys, p, bearerToken, p.sealed.BearerToken)
		if err != nil && foci.KindOf(err) != foci.NotReady { // LockedOut reports a missing cluster key.
			return nil, err
		}
		if token != "" {
			all = append(all, auth.TokenExpiries(report.ExpiringProviderToken, p.Name, token, p.sealed.BearerToken.Made)...)
		}
	}
	return all, nil
}
