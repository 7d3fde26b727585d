package account

import (
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/remote/openid"
	"github.com/foci-store/foci/internal/remote/table"
)

// Below feature level 4, the cluster cannot store a role's former duration or an ended block. To keep ended access from
// returning, a raise of the duration gives the role a new ID, and an unblock gives new IDs to the provider's rules. That
// ends every grant under the old IDs, on the servers of all releases.
//
// Sessions and logins are not stored, so they stay ended. People's keys are stored, so the grants that were valid before
// the change get a proof for the new IDs. A failure between the two steps ends access, and never brings it back.

// renewal replaces the proof of a grant.
type renewal struct {
	proof string
	lasts time.Duration // lasts is how long the grant lasted before the change.
}

// renewRoleInKeys keeps a role in people's keys after its ID has changed.
func (s Roles) renewRoleInKeys(ctx context.Context, old, next *Role) error {
	providers, err := openid.Store{Session: s.Session}.All(ctx)
	if err != nil {
		return errKeysNotRenewed(err)
	}
	renewals := map[string]renewal{}
	for _, p := range providers {
		for _, rule := range p.Rules {
			renewals[proofOf(old.ID, rule.ID)] = renewal{proofOf(next.ID, rule.ID), old.MaxDuration}
		}
	}
	return Users{Session: s.Session}.renewKeys(ctx, renewals, func(*Identity) bool { return false })
}

// UpdateProvider is like [openid.Store.Update], but can also unblock people below feature level 4. Such an unblock ends
// all sessions and logins from the provider.
func (u Users) UpdateProvider(ctx context.Context, name string, secrets openid.Secrets, change func(*openid.Provider) error) error {
	var old openid.Provider
	var renewed []openid.Rule // renewed[i] is old.Rules[i] with a new ID.
	err := openid.Store{Session: u.Session}.Update(ctx, name, secrets, func(p *openid.Provider) error {
		old.Blocked, renewed = slices.Clone(p.Blocked), nil
		if err := change(p); err != nil {
			return err
		}
		if RecordsEndedAccess(u.Session) || len(p.Unblocked(&old)) == 0 {
			return nil
		}
		old.Rules, renewed = p.Rules, slices.Clone(p.Rules)
		for i := range renewed {
			renewed[i].ID = rand.Text()
		}
		p.Rules = renewed
		return nil
	})
	if err != nil || len(renewed) == 0 {
		return err
	}
	renewals := map[string]renewal{}
	for i, rule := range old.Rules {
		role, err := Roles{u.Session}.Get(ctx, rule.Role)
		switch kind := foci.KindOf(err); {
		case err == nil:
			renewals[proofOf(role.ID, rule.ID)] = renewal{proofOf(role.ID, renewed[i].ID), role.MaxDuration}
		case kind != foci.NotFound && kind != foci.Invalid && kind != foci.Corrupt: // Such a role grants nothing.
			return errKeysNotRenewed(err)
		}
	}
	return u.renewKeys(ctx, renewals, func(login *Identity) bool { return old.Blocks(login.Subject, login.Person) })
}

// renewKeys replaces proofs in the keys of all people. The argument renewals is indexed by the old proof. Expired
// grants, and the keys of logins for which blocked returns true, keep their old proofs.
func (u Users) renewKeys(ctx context.Context, renewals map[string]renewal, blocked func(*Identity) bool) error {
	keyrings := u.keyringTable()
	keyrings.IgnoreDamage, keyrings.RetryUnknown = true, true
	for owner, err := range keyrings.Keys(ctx, "") {
		if err == nil && IsPerson(owner) {
			err = u.updateKeyring(ctx, keyrings, owner, func(ring *keyring) (table.Action, error) {
				return putIf(ring.renew(renewals, blocked, time.Now())), nil
			})
		}
		if err != nil {
			return errKeysNotRenewed(err)
		}
	}
	return nil
}

// renew does the work of [Users.renewKeys] for one person. It reports whether a key has changed.
func (r *keyring) renew(renewals map[string]renewal, blocked func(*Identity) bool, now time.Time) (changed bool) {
	for _, k := range r.Keys {
		if k.Login == nil || blocked(k.Login) {
			continue
		}
		for i, g := range k.Login.Roles {
			next, found := renewals[g.Proof]
			if found && now.Before(time.Unix(k.Login.Since, 0).Add(next.lasts)) {
				k.Login.Roles[i].Proof = next.proof
				changed = true
			}
		}
	}
	return changed
}

func errKeysNotRenewed(err error) error {
	return fmt.Errorf("the change was stored, but some people's keys have lost their roles and must be created again; check them with foci access-key ls: %w", err)
}
