package identities

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/foci-store/foci/internal/s3/account"
)

// owner is the user in Foci who gets the service accounts of one parent.
type owner struct {
	name     string
	policies []*translation // policies holds the policies of the parent and of the parent's groups.
	// isSettled reports whether somebody has changed or removed the user in Foci. No key of the user is then written.
	isSettled bool
	// isDisabled reports whether the user is imported as disabled, which also disables the user's keys.
	isDisabled bool
	// problem is empty, or says why the parent could not be carried over. The keys are then imported as disabled.
	problem string
}

func (r *run) importUsers(ctx context.Context) error {
	for _, name := range sortedNames(r.export.users) {
		if err := r.importUser(ctx, name); err != nil {
			return err
		}
	}
	return nil
}

func (r *run) importUser(ctx context.Context, name string) error {
	identity, source := "user "+name, r.export.users[name]
	refusal := cmp.Or(account.CheckNewName(name), account.CheckImportedSecret(source.SecretKey))
	var have account.Import
	if refusal == nil {
		var err error
		switch have, err = r.users.Imported(ctx, name, r.Source); {
		case isSettled(err):
			r.owners[name] = &owner{name: name, isSettled: true}
			r.reportLoss(Kept, identity, r.keysOf(name), "the user %s; the same holds for the user's service accounts", settledText(err))
			isEnabled := slices.ContainsFunc(r.earlierUsers, func(u *account.User) bool { return u.Name == name && !u.Disabled })
			if isEnabled && !source.Status.isEnabled() {
				r.reportf(Access, identity, "the user is disabled in MinIO, but not in Foci; run foci user disable %s", name)
			}
			return nil
		case errors.Is(err, account.ErrNotImported):
			refusal = errors.New("another user or key has that name in Foci")
		case err != nil:
			return err
		}
	}
	if refusal != nil {
		r.reportLoss(Omitted, identity, []string{name}, "the user and the user's key pair: %v", refusal)
		return nil
	}
	own, groups := r.grantOf(r.export.userPolicies[name]), r.groupsOf(name)
	o, a, problem, err := r.accessOf(ctx, name, own, groups)
	if err != nil {
		return err
	}
	a.Disabled = !source.Status.isEnabled() || problem != ""
	o.isDisabled, r.owners[name] = a.Disabled, o
	if !a.Disabled {
		r.holders = append(r.holders, &holder{accessKey: name, policies: o.policies})
	} else if source.Status.isEnabled() {
		r.reportLoss(Access, identity, r.keysOf(name), "the user arrives disabled, because %s; correct that, and run foci user enable %s", problem, name)
	}
	want := r.provenance(source.SecretKey, a.Policies, a.Groups, a.Disabled)
	return r.store(identity, have, want, func() error {
		return r.users.Import(ctx, name, a, secretFor(have, want, source.SecretKey), want)
	})
}

// keysOf returns the access keys of a user and of the user's service accounts.
func (r *run) keysOf(user string) []string {
	keys := []string{user}
	for _, access := range sortedNames(r.export.keys) {
		if k := r.export.keys[access]; k.Parent == user && !k.isExternal() {
			keys = append(keys, access)
		}
	}
	return keys
}

func (r *run) groupsOf(user string) (groups []*group) {
	for _, name := range sortedNames(r.groups) {
		if slices.Contains(r.export.groups[name].Members, user) {
			groups = append(groups, r.groups[name])
		}
	}
	return groups
}

// accessOf returns the settings of a user in Foci. The problem result is empty, or says why those settings could give
// the user more access than in MinIO.
func (r *run) accessOf(ctx context.Context, name string, own grant, groups []*group) (o *owner, a account.Access, problem string, err error) {
	o = &owner{name: name}
	all := slices.Clone(own.policies)
	for _, g := range groups {
		all, problem = append(all, g.policies...), cmp.Or(problem, g.problem)
		if g.name != "" {
			a.Groups = append(a.Groups, g.name)
		}
	}
	if len(a.Groups) > account.MaxUserGroups {
		problem = fmt.Sprintf("a user of Foci can be in at most %d user groups, but this user is in %d", account.MaxUserGroups, len(a.Groups))
		a.Groups = nil // A subset of the user groups could allow requests that the remaining user groups deny.
	}
	for _, p := range all {
		o.policies = append(o.policies, p.translation)
	}
	if err := r.guard(ctx, name, &own, o.policies); err != nil {
		return nil, a, "", err
	}
	a.Policies = own.names()
	return o, a, cmp.Or(own.problem, problem), nil
}

// ownerName returns the name of the user who gets a service account: its parent, or else a stand-in.
func (r *run) ownerName(k *serviceAccount) string {
	if r.owners[k.Parent] != nil && !k.isExternal() {
		return k.Parent
	}
	return r.standInName(k)
}

// ownerOf returns the owner of a service account, and creates a stand-in if the parent has not become a user.
func (r *run) ownerOf(ctx context.Context, k *serviceAccount) (*owner, error) {
	name := r.ownerName(k)
	if o := r.owners[name]; o != nil {
		return o, nil
	}
	identity := "stand-in " + name
	have, err := r.users.Imported(ctx, name, r.Source)
	if isSettled(err) {
		r.owners[name] = &owner{name: name, isSettled: true}
		r.reportf(Kept, identity, "the user %s; the same holds for the service accounts of %s", settledText(err), k.Parent)
		return r.owners[name], nil
	}
	if err != nil {
		return nil, err
	}
	own, groups, why, err := r.inheritance(ctx, k)
	if err != nil {
		return nil, err
	}
	o, a, problem, err := r.accessOf(ctx, name, own, groups)
	if err != nil {
		return nil, err
	}
	o.problem, r.owners[name] = cmp.Or(why, problem), o
	r.reportf(Note, identity, "this user owns the service accounts of %s, and has a secret that nobody knows", k.Parent)
	want, secret := r.provenance("", a.Policies, a.Groups, false), ""
	if have.Source == "" {
		secret = account.NewSecret()
	}
	return o, r.store(identity, have, want, func() error { return r.users.Import(ctx, name, a, secret, want) })
}

func (r *run) standInName(k *serviceAccount) string {
	if k.isExternal() {
		return r.alias("external", k.Parent)
	}
	return r.alias("parent", k.Parent)
}

// rootPolicy is the access of MinIO's root user, without administration.
var rootPolicy = document{Statement: []json.RawMessage{[]byte(`{"Effect":"Allow","Action":"s3:*","Resource":"*"}`)}}

// inheritance returns the access of a stand-in. If the stand-in cannot replace the parent, the result named why gives
// the reason.
func (r *run) inheritance(ctx context.Context, k *serviceAccount) (own grant, groups []*group, why string, err error) {
	_, isUser := r.export.users[k.Parent]
	switch {
	case k.isExternal():
		return own, nil, "its parent belongs to LDAP or to an OpenID provider", nil
	case isUser:
		return r.grantOf(r.export.userPolicies[k.Parent]), r.groupsOf(k.Parent), "its parent " + k.Parent + " cannot be carried over", nil
	case !r.isRoot(k.Parent):
		return own, nil, "the export lacks its parent " + k.Parent + " (for the keys of MinIO's root user, give the destination that user's key pair)", nil
	}
	p, err := r.addPolicy(ctx, "policy of the root user", r.alias("root", "all-buckets"), translate(rootPolicy, false, nil))
	own.add(p)
	return own, nil, "", err
}

// disableGone disables each user and key that an earlier run imported, if the source no longer has it.
func (r *run) disableGone(ctx context.Context) error {
	standIns := map[string]bool{}
	for _, k := range r.export.keys {
		standIns[r.standInName(&k)] = true
	}
	gone := r.provenance("", "gone")
	disable := func(identity string, have account.Import, write func() error) error {
		var err error
		if !have.Changed {
			err = r.store(identity, have, gone, write)
		}
		if have.Changed || isSettled(err) {
			r.reportf(Kept, identity, "it is gone from the source, but is left as it is, because it or its owner was changed in Foci; remove it if it is not needed")
			return nil
		}
		r.reportf(Extra, identity, "the source no longer has it, so it is disabled; remove it if it is not needed")
		return err
	}
	for _, k := range r.earlierKeys {
		// A service account that was created again for another parent is another key.
		if now, ok := r.export.keys[k.AccessKey]; ok && (k.User == now.Parent && !now.isExternal() || k.User == r.standInName(&now)) {
			continue
		}
		have, spec := k.Import, account.KeySpec{Name: k.Name, AccessKey: k.AccessKey, Policies: k.Policies, Expires: k.Expires, Disabled: true}
		have.Changed = have.Changed || slices.ContainsFunc(r.earlierUsers, func(u *account.User) bool { return u.Name == k.User && u.Import.Changed })
		if err := disable("service account "+k.AccessKey, have, func() error { return r.users.ImportKey(ctx, k.User, spec, "", gone) }); err != nil {
			return err
		}
	}
	for _, u := range r.earlierUsers {
		if _, ok := r.export.users[u.Name]; ok || standIns[u.Name] {
			continue
		}
		a := account.Access{Policies: u.Policies, Groups: u.Groups, Disabled: true}
		if err := disable("user "+u.Name, u.Import, func() error { return r.users.Import(ctx, u.Name, a, "", gone) }); err != nil {
			return err
		}
	}
	return nil
}
