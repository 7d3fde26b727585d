package container

import (
	"cmp"
	"context"
	"log/slog"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/operate/declare"
)

// Roster names all users in the values of a Helm release. Unlike [Declaration.Users], it includes the users whose secret
// is missing, so that a missing Secret disables nobody.
type Roster struct {
	Release string
	Names   []string // Names is sorted, and lacks the root user.
}

// departure is the state of a user that has left its roster. It is empty for a listed user.
type departure string

const (
	// disabling is stored before the user is disabled. Another node, or a later attempt, would otherwise conclude that an
	// administrator has disabled the user.
	disabling departure = "disabling"
	// disabled means that the deployment has disabled the user.
	disabled departure = "disabled"
	// wasDisabled means that the user was already disabled. Only an administrator enables such a user.
	wasDisabled departure = "was-disabled"
)

// disableUnlisted disables each user that the roster's release has created but that is missing from the roster. It
// disables a user once for each departure, so an administrator can enable the user again.
//
// disableUnlisted continues past a damaged record, which it logs. It is safe to repeat, and fails with PreconditionFailed
// if another node has changed a record first.
func (r *Roster) disableUnlisted(ctx context.Context, cl *client.Client, log *slog.Logger) error {
	a := applier{session: cl.Session(client.SessionOptions{}), log: log}
	names, err := declare.DeployedUsers(ctx, a.session)
	if err != nil {
		return err
	}
	for _, name := range names {
		if slices.Contains(r.Names, name) {
			continue
		}
		switch err := a.disable(ctx, name, r.Release); {
		case foci.KindOf(err) == foci.Corrupt:
			log.Error("a user that has left the Helm values cannot be disabled; use foci user disable", "user", name, "err", err)
		case err != nil:
			return about("user", name, err)
		}
	}
	return nil
}

// disable disables a user that the roster of the given release lacks, provided that this release manages the user.
func (a applier) disable(ctx context.Context, name, release string) error {
	r, version, err := a.users().Get(ctx, name)
	if err != nil || r.Root || cmp.Or(r.Release, release) != release || r.Departure == disabled || r.Departure == wasDisabled {
		return err
	}
	// The records of releases before 0.9.0 lack the field Root.
	root, _, err := a.roots().Get(ctx, rootKey)
	if err != nil || root.Name == name {
		return err
	}
	user, err := a.findUser(ctx, name)
	if err != nil || user == nil || !r.hasCreated(user) {
		return err
	}
	if r.Departure == "" {
		r.Departure = disabling
		if user.Disabled {
			r.Departure = wasDisabled
		}
		if version, err = a.users().Put(ctx, name, r, version); err != nil || user.Disabled {
			return err
		}
	}
	// IfVersion prevents disabling a user that an administrator has just created under the same name.
	users := account.Users{Session: a.session, IfVersion: user.Version}
	if err := users.Change(ctx, name, func(access *account.Access) { access.Disabled = true }); err != nil {
		return err
	}
	a.log.Warn("disabled a user that has left the Helm values; foci user enable restores its access", "user", name)
	r.Departure = disabled
	_, err = a.users().Put(ctx, name, r, version)
	return err
}

// readmits reports whether to enable a user that is declared again after its departure. The same secret proves the same identity, as after
// helm rollback. Another secret may belong to somebody else, who must not get the former user's grants. Enabling the user
// would also revive the former user's named keys.
func (a applier) readmits(user *account.User, last *userRecord, sameSecret bool) bool {
	switch {
	case last.Departure == "" || !user.Disabled:
		return false
	case !sameSecret || last.Departure == wasDisabled || !last.hasCreated(user):
		a.log.Warn("a declared user stays disabled; foci user enable takes over the name with its grants and named keys", "user", user.Name)
		return false
	}
	a.log.Info("enabling a user that is declared again with the same secret", "user", user.Name)
	return true
}
