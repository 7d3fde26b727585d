package declare

import (
	"context"

	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/identity/openid"
)

// keepsAdministrator fails if the change of one existing resource would leave the console without an administrator.
func (p *Plan) keepsAdministrator(ctx context.Context, a *account.Administrators, target id) error {
	switch name := target.name; target.noun {
	case aUser:
		return a.CheckUser(ctx, name, func(access *account.Access) { *access = p.next.Users[name].stored() })
	case aUserGroup:
		return a.CheckUserGroup(ctx, name, p.next.UserGroups[name].Policies)
	case aPolicy:
		return a.CheckPolicy(ctx, name, []byte(p.next.Policies[name].Document))
	case aRole:
		stored, err := account.Roles{Session: p.session}.Get(ctx, name)
		if err != nil {
			return err
		}
		p.next.Roles[name].copyTo(stored)
		return a.CheckRole(ctx, name, stored)
	case aProvider:
		stored, err := openid.Store{Session: p.session}.Get(ctx, name)
		if err != nil {
			return err
		}
		p.next.Providers[name].copyTo(stored)
		return a.CheckProvider(ctx, name, stored)
	}
	return nil
}
