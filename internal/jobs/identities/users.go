package identities

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/foci-store/foci/internal/identity/account"
)

// owner is the user in Foci who gets the service accounts of one parent.
type owner struct {
	name     string
	policies []*translation // policies holds the policies of the parent and of the parent's groups.
	// isRemoved reports whether somebody has removed the user in Foci. No key of the user is then written.
	isRemoved bool
	// isDisabled reports whether the user is disabled, which also disables the user's keys.
	isDisabled bool
	// risks has the risks of a stand-in, which apply to each of its keys.
	risks []risk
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
	var lookup error
	if refusal == nil {
		have, lookup = r.users.Imported(ctx, name, r.Source)
	}
	switch {
	case errors.Is(lookup, account.ErrRemovedName):
		r.owners[name] = &owner{name: name, isRemoved: true}
		r.reportLoss(Kept, identity, r.keysOf(name), "the user %s; the same holds for the user's service accounts", removedText)
		return nil
	case errors.Is(lookup, account.ErrNotImported):
		refusal = errors.New("another user or key has that name in Foci")
	case lookup != nil && !isSettled(lookup):
		return lookup
	}
	if refusal != nil {
		r.reportLoss(Omitted, identity, []string{name}, "the user and the user's key pair: %v", refusal)
		return nil
	}
	owner, o, err := r.accessOf(ctx, name, r.grantOf(r.export.userPolicies[name]), r.groupsOf(name))
	if err != nil {
		return err
	}
	o.secret, o.isDisabled = source.SecretKey, !source.Status.isEnabled()
	out, err := r.storeUser(ctx, identity, name, o, have, lookup)
	if err != nil {
		return err
	}
	owner.isDisabled, r.owners[name] = out.isDisabled, owner
	if !out.isDisabled {
		r.holders = append(r.holders, &holder{accessKey: name, policies: owner.policies})
	}
	if problem := out.reason.problem; problem != "" {
		r.reportLoss(Access, identity, r.keysOf(name), "the user arrives disabled, because %s; correct that, and run foci user enable %s", problem, name)
	}
	return nil
}

// storeUser is like [run.follow] for a user. A new user without a secret gets a random one.
func (r *run) storeUser(ctx context.Context, identity, name string, o *original, have account.Import, lookup error) (outcome, error) {
	a := account.Access{Policies: o.Policies, Groups: o.Groups, Disabled: o.arrivesDisabled()}
	o.setProvenance(r.provenance(o.secret, a.Policies, a.Groups, a.Disabled))
	return r.follow(identity, o, have, lookup, func(secret string) error {
		if secret == "" && have.Source == "" {
			secret = account.NewSecret()
		}
		return r.users.Import(ctx, name, a, secret, o.provenance)
	}, r.userAmender(ctx, name))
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

// accessOf returns a user with the given policies and user groups, as an owner of keys and as an original.
func (r *run) accessOf(ctx context.Context, name string, own grant, groups []*group) (*owner, *original, error) {
	user, o := &owner{name: name}, new(original)
	all := slices.Clone(own.policies)
	for _, g := range groups {
		all, o.risks = append(all, g.policies...), append(o.risks, g.risks...)
		if g.name != "" {
			o.Groups = append(o.Groups, g.name)
		}
	}
	if len(o.Groups) > account.MaxUserGroups {
		problem := fmt.Sprintf("a user of Foci can be in at most %d user groups, but this user is in %d", account.MaxUserGroups, len(o.Groups))
		o.risks = append(o.risks, newRisk(problem, o.Groups))
		o.Groups = nil // A subset of the user groups could allow requests that the remaining user groups deny.
	}
	for _, p := range all {
		user.policies = append(user.policies, p.translation)
	}
	if err := r.guard(ctx, name, &own, user.policies); err != nil {
		return nil, nil, err
	}
	o.Policies = own.names()
	o.risks = slices.Concat(own.risks, o.risks)
	return user, o, nil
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
	have, lookup := r.users.Imported(ctx, name, r.Source)
	if errors.Is(lookup, account.ErrRemovedName) {
		r.owners[name] = &owner{name: name, isRemoved: true}
		r.reportf(Kept, identity, "the user %s; the same holds for the service accounts of %s", removedText, k.Parent)
		return r.owners[name], nil
	}
	if lookup != nil && !isSettled(lookup) {
		return nil, lookup
	}
	own, groups, why, err := r.inheritance(ctx, k)
	if err != nil {
		return nil, err
	}
	standIn, o, err := r.accessOf(ctx, name, own, groups)
	if err != nil {
		return nil, err
	}
	standIn.risks, o.risks = slices.Insert(o.risks, 0, newRisk(why, why)), nil
	r.owners[name] = standIn
	r.reportf(Note, identity, "this user owns the service accounts of %s, and has a secret that nobody knows", k.Parent)
	out, err := r.storeUser(ctx, identity, name, o, have, lookup)
	standIn.isDisabled = out.isDisabled
	if problem := out.reason.problem; err == nil && problem != "" {
		r.reportf(Access, identity, "the user arrives disabled, because %s; correct that, and run foci user enable %s", problem, name)
	}
	return standIn, err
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
