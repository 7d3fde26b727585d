package account

import (
	"context"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/remote/openid"
)

// RecordsEndedAccess returns true.
func RecordsEndedAccess(*client.Session) bool { return true }

// UpdateProvider is [openid.Store.Update].
func (u Users) UpdateProvider(ctx context.Context, name string, secrets openid.Secrets, change func(*openid.Provider) error) error {
	return openid.Store{Session: u.Session}.Update(ctx, name, secrets, change)
}
