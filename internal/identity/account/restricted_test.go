package account

import (
	"encoding/json"
	"slices"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/protocol/rights"
)

var denyDeletes = []byte(`{"Statement":{"Effect":"Deny","Action":"s3:Delete*","Resource":"*"}}`)

func testDisabledUser(t *testing.T, r *rig) {
	ctx, pair := t.Context(), r.addUser("paused", "*=rw")
	check(t, r.roles.Add(ctx, Role{Name: "paused", Users: []string{"paused"}}))
	user, key := r.client(pair), r.addKey("paused", KeySpec{Name: "app"})
	own, inRole := r.issue(user, SessionRequest{}), r.issue(user, SessionRequest{Role: "paused"})
	for _, disabled := range []bool{true, false} {
		check(t, r.Change(ctx, "paused", func(a *Access) { a.Disabled = disabled }))
		check(t, r.Change(ctx, "paused", func(a *Access) { a.Rights = rights.Data() })) // Other changes keep the setting.
		for kind, err := range map[string]error{
			"secret": errorOf(r.authenticate(pair)), "key": errorOf(r.authenticate(key)),
			"session": errorOf(r.session(own)), "role": errorOf(r.session(inRole)),
			"login": errorOf(r.Resolve(ctx, user.Identity, r.later())), "owner": errorOf(r.Present(ctx, "paused", "", "", r.now)),
		} {
			if (err != nil) != disabled || disabled && foci.KindOf(err) != foci.Denied {
				t.Errorf("disabled: %t; the %s gives %v", disabled, kind, err)
			}
		}
	}
}

func testDisabledKey(t *testing.T, r *rig) {
	ctx, pair := t.Context(), r.addUser("keeper", "*=rw")
	key := r.addKey("keeper", KeySpec{Name: "app", Limit: new(r.rights("docs=r"))})
	session, id := r.issue(r.client(key), SessionRequest{}), r.client(key).Identity
	for _, disabled := range []bool{true, true, false} {
		check(t, r.SetKeyDisabled(ctx, "keeper", "app", disabled))
		r.client(pair)
		for kind, err := range map[string]error{
			"key": errorOf(r.authenticate(key)), "session": errorOf(r.session(session)),
			"login": errorOf(r.Resolve(ctx, id, r.later())), "owner": errorOf(r.Present(ctx, "keeper", "", id.KeyID, r.now)),
		} {
			if (err != nil) != disabled || disabled && foci.KindOf(err) != foci.Denied {
				t.Errorf("disabled: %t; the %s gives %v", disabled, kind, err)
			}
		}
		if listed := must(r.Keys(ctx, "keeper"))(t)[0]; listed.Disabled != disabled || len(listed.Policies) > 0 {
			t.Errorf("disabled: %t; the key is listed as %+v", disabled, listed)
		}
	}
	wantRights(t, r.client(key), "docs=r")
	wantError(t, errorOf(Policies{r.Session}.Add(ctx, disabledKey, denyDeletes)), foci.Invalid, "name")
}

// testOldDecoding reads the restricted records of releases 0.6.0 to 0.9.0.
func testOldDecoding(t *testing.T, r *rig) {
	const stored = `{"name":{"restricted":"fenced"},"policies":["backup"]}`
	var user userRecord
	var role roleRecord
	check(t, json.Unmarshal([]byte(stored), &user))
	check(t, json.Unmarshal([]byte(stored), &role))
	if want := []string{"backup"}; !slices.Equal(user.Policies, want) || !slices.Equal(role.Policies, want) {
		t.Errorf("the user has the policies %q, and the role %q", user.Policies, role.Policies)
	}
	for _, limit := range []*rights.Rights{nil, {}, new(r.rights("a-bucket=r,b-bucket=w"))} {
		k := storedKey{Rights: encodeKeyRights(limit, []string{"a", "b"}, true)}
		got, policies, err := k.scope()
		if err != nil || !slices.Equal(policies, []string{"a", "b"}) || (got == nil) != (limit == nil) || got != nil && got.String() != limit.String() {
			t.Errorf("%q gives %v, %v, %v", *k.Rights, got, policies, err)
		}
		if _, err := rights.Parse(*k.Rights); err == nil {
			t.Errorf("an earlier release accepts the key with the rights %q", *k.Rights)
		}
	}
}

func testAdminWithDeny(t *testing.T, r *rig) {
	ctx, pair := t.Context(), r.addUser("bound", "*=rw,admin")
	must(Policies{r.Session}.Add(ctx, "bound", denyDeletes))(t)
	check(t, r.roles.Add(ctx, Role{Name: "bound", Rights: "*=r,admin", Users: []string{"bound"}}))
	inRole := r.issue(r.client(pair), SessionRequest{Role: "bound"})
	check(t, r.Change(ctx, "bound", func(a *Access) { a.Policies = []string{"bound"} }))
	wantRights(t, r.client(pair), "*=rw")
	wantRights(t, must(r.session(inRole))(t), "*=r")
	wantRights(t, must(r.Present(ctx, "bound", "", "", r.now))(t), "*=rw")
}

// testRoleIsNotInherited replaces a user as release 0.5.0 does, which skips the roles that have a policy.
func testRoleIsNotInherited(t *testing.T, r *rig) {
	ctx, name := t.Context(), "heir"
	assume := func(p Pair) error { return errorOf(r.Issue(ctx, r.client(p), SessionRequest{Role: name}, r.now)) }
	update := func(change func(*Role)) {
		check(t, r.roles.Update(ctx, name, func(role *Role) error { change(role); return nil }))
	}
	replace := func() Pair {
		p := Pair{name, NewSecret()}
		sealed := must(r.seal(ctx, purpose(name), p.SecretKey, Import{}))(t)
		r.writeRecord(reserved.Users+name, must(json.Marshal(User{Name: name, Secrets: []Secret{sealed}}))(t))
		return p
	}
	pair := r.addUser(name, "")
	check(t, r.roles.Add(ctx, Role{Name: name, Users: []string{name}}))
	update(func(role *Role) { role.Policies = []string{"backup"} })
	check(t, r.Renew(ctx, name, pair.SecretKey, Rotation{}))
	check(t, assume(pair))

	pair = replace()
	wantError(t, assume(pair), foci.Denied, "")
	for _, role := range must(r.roles.All(ctx))(t) {
		if slices.Contains(role.Users, name) {
			t.Errorf("the role %s lists the former user", role.Name)
		}
	}
	update(func(role *Role) { role.Users = []string{name} })
	check(t, assume(pair))

	pair = replace()
	update(func(role *Role) { role.Policies = nil })
	wantError(t, assume(pair), foci.Denied, "")
}

// An administrator removes a role and then its policy. The people who had that role must keep their other roles.
func testPolicyOfRemovedRole(t *testing.T, r *rig) {
	ctx, p, policies := t.Context(), r.startProvider("tidy"), Policies{r.Session}
	must(policies.Add(ctx, "tidy", denyDeletes))(t)
	check(t, r.roles.Update(ctx, "tidy-w", func(role *Role) error { role.Policies = []string{"tidy"}; return nil }))
	person := must(r.person(p.Token(inGroups("r", "w"))))(t)
	key := must(r.AddOwnKey(ctx, person, KeySpec{Name: "app"}, NewSecret()))(t)
	check(t, r.roles.Remove(ctx, "tidy-w"))
	if !r.client(key).Policies.HasDeny() {
		t.Error("the Deny has ended with its role")
	}
	check(t, policies.Remove(ctx, "tidy"))
	if r.client(key).Policies.HasDeny() {
		t.Error("the removed policy of a removed role denies everything")
	}
}
