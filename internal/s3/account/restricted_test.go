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
		check(t, r.SetRights(ctx, "paused", rights.Data())) // Other changes keep the setting.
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

// testOldDecoding reads the records with the types of release 0.5.0.
func testOldDecoding(t *testing.T, r *rig) {
	ctx, backup := t.Context(), []string{"backup"}
	readable := func(key string) bool {
		var old struct{ Name, Rights string }
		return json.Unmarshal(r.readRecord(key), &old) == nil
	}
	r.addUser("fenced", "")
	check(t, r.roles.Add(ctx, Role{Name: "fenced"}))
	for _, want := range []Access{{Disabled: true}, {Policies: backup}, {}} {
		check(t, r.Change(ctx, "fenced", func(a *Access) { *a = want }))
		check(t, r.Renew(ctx, "fenced", NewSecret(), true))
		check(t, r.roles.Update(ctx, "fenced", func(role *Role) error { role.Policies = want.Policies; return nil }))
		free := want.Policies == nil && !want.Disabled
		adoptable := Fingerprints(r.readRecord(reserved.Users+"fenced")) != nil
		if readable(reserved.Users+"fenced") != free || adoptable != free || readable(reserved.Roles+"fenced") != (want.Policies == nil) {
			t.Errorf("with %+v, an earlier release reads the wrong records", want)
		}
	}
	for _, limit := range []*rights.Rights{nil, {}, new(r.rights("a-bucket=r,b-bucket=w"))} {
		k := storedKey{Rights: encodeKeyRights(limit, []string{"a", "b"})}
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
