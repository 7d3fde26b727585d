package identities

import (
	"slices"
	"time"

	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/protocol/reserved"
)

// These scenarios of TestRun change identities in both stores.

// attach gives a user a policy in Foci.
func (r *rig) attach(user, policy string) {
	r.t.Helper()
	r.must(r.Change(r.t.Context(), user, func(a *account.Access) { a.Policies = append(a.Policies, policy) }))
}

func (r *rig) enable(user string) {
	r.t.Helper()
	r.must(r.Change(r.t.Context(), user, func(a *account.Access) { a.Disabled = false }))
}

func (r *rig) user(name string) *account.User {
	r.t.Helper()
	user, err := r.Find(r.t.Context(), name)
	r.must(err)
	return user
}

func (r *rig) wantNames(got []string, want ...string) {
	r.t.Helper()
	if !slices.Equal(got, want) {
		r.t.Errorf("got %q, want %q", got, want)
	}
}

// wantSecret checks whether a key pair works.
func (r *rig) wantSecret(access, secret string, works bool) {
	r.t.Helper()
	if _, err := account.NewDirectory(nil, r.Users).Authenticate(r.t.Context(), access, secret, time.Now()); (err == nil) != works {
		r.t.Errorf("%s with %q: %v, want success to be %v", access, secret, err, works)
	}
}

func disablesChangedIdentities(r *rig) {
	r.run()
	r.attach("ann", "read-only")
	r.must(r.SetKeyDisabled(r.t.Context(), "ann", r.keyOf("ann").Name, false))
	r.edit("svcaccts.json", `"on"`, `"off"`)
	r.run("updated service account ANNKEY")
	r.wantEnabled("ann", "bob")
	r.edit("users.json", "enabled", "disabled")
	r.run("updated user ann")
	r.wantEnabled("bob")

	r.files = sampleFiles() // The import cannot know whether an administrator also wants them disabled.
	r.run("kept user ann")
	r.wantEnabled("bob")
}

func disablesRemovedIdentities(r *rig) {
	ctx := r.t.Context()
	r.run()
	r.attach("ann", "read-only")
	r.attach("bob", "read-only")
	r.must(r.Create(ctx, "carl", account.Access{}, "carl's-secret"))
	_, err := r.AddKey(ctx, "ann", account.KeySpec{Name: "own", AccessKey: "OWN"}, "own-secret")
	r.must(err)
	r.files["svcaccts.json"] = "{}"
	r.edit("users.json", `,"bob":{"secretKey":"bob's secret","status":"enabled"}`, "")
	r.run("extra service account ANNKEY", "extra user bob")
	r.wantEnabled("ann", "carl", "OWN")
}

func mergesAttachments(r *rig) {
	ctx, groups := r.t.Context(), account.UserGroups{Session: r.Session}
	r.edit("policies.json", "{", `{"a":{},"b":{},"c":{},"d":{},`)
	r.edit("user_mappings.json", `"www"`, `"a,b,www"`)
	r.edit("group_mappings.json", "careful", "a")
	r.run()
	r.must(r.Change(ctx, "ann", func(a *account.Access) { a.Policies = []string{"a", "c", "www"} }))
	r.must(groups.Change(ctx, "staff", func(g *account.UserGroup) error { g.Policies = []string{"a", "c"}; return nil }))
	r.edit("user_mappings.json", "a,b,www", "b,d,www")
	r.edit("group_mappings.json", `"a"`, `"careful"`)
	r.edit("groups.json", `"ann"`, "")
	r.run("updated user ann", "updated user group staff")
	r.wantNames(r.user("ann").Policies, "c", "d", "www")
	r.wantNames(r.user("ann").Groups)
	staff, err := groups.Get(ctx, "staff")
	r.must(err)
	r.wantNames(staff.Policies, "c", "careful")
	r.wantEnabled("ann", "bob", "ANNKEY")
	r.wantNoChanges()
}

func narrowsChangedKeys(r *rig) {
	r.files["svcaccts.json"] = `{"KEY":{"parent":"ann","secretKey":"key's secret","status":"on","expiration":"2040-01-01T00:00:00Z","sessionPolicy":null}}`
	r.run()
	extended := time.Date(2050, time.January, 1, 0, 0, 0, 0, time.UTC)
	r.must(r.SetKey(r.t.Context(), "ann", account.KeySpec{Name: r.keyOf("ann").Name, Expires: extended}))
	r.run()
	if k := r.keyOf("ann"); !k.Expires.Equal(extended) {
		r.t.Errorf("the import has changed the expiry to %v", k.Expires)
	}
	r.edit("svcaccts.json", "2040", "2039")
	r.edit("svcaccts.json", "null", `{"Version":"2012-10-17"}`)
	r.run("updated service account KEY")
	if k := r.keyOf("ann"); k.Expires.Year() != 2039 || len(k.Policies) != 1 || k.Disabled {
		r.t.Errorf("the key expires at %v, has the policies %q, and disabled is %v", k.Expires, k.Policies, k.Disabled)
	}
}

func replacesImportedSecrets(r *rig) {
	ctx := r.t.Context()
	r.run()
	r.attach("ann", "read-only")
	r.must(r.SetKeyDisabled(ctx, "ann", r.keyOf("ann").Name, false))
	r.must(r.Renew(ctx, "bob", "chosen-in-foci", account.Rotation{PreviousEnd: time.Now().Add(time.Hour)}))
	r.run()
	r.wantSecret("bob", "bob's secret", true)
	r.edit("users.json", "ann's secret", "ann's new secret")
	r.edit("users.json", "bob's secret", "bob's new secret")
	r.edit("svcaccts.json", "key's secret", "key's new secret")
	r.run()
	r.wantSecret("ann", "ann's secret", false)
	r.wantSecret("ann", "ann's new secret", true)
	r.wantSecret("ANNKEY", "key's secret", false)
	r.wantSecret("ANNKEY", "key's new secret", true)
	r.wantSecret("bob", "bob's secret", false)
	r.wantSecret("bob", "chosen-in-foci", true)
}

// If both stores have changed a policy, Foci's text may allow requests that the source has revoked.
func disablesAfterConflicts(r *rig) {
	r.run()
	_, err := account.Policies{Session: r.Session}.Set(r.t.Context(), "www", translate(rootPolicy, false, nil).text)
	r.must(err)
	for _, narrowed := range []string{"www/a/*", "www/b/*"} {
		r.files = sampleFiles()
		r.edit("policies.json", "www/*", narrowed)
		r.run("access user bob: the user arrives disabled")
		r.wantEnabled()
		r.enable("bob")
		r.run()
		r.wantEnabled("bob")
	}
}

// An administrator has followed the advice of the first run.
func keepsCorrectedUsers(r *rig) {
	ctx := r.t.Context()
	r.edit("policies.json", `"Effect":"Deny"`, `"Effect":"Deny","Unknown":1`)
	r.edit("user_mappings.json", "removed", "careful")
	r.files["group_mappings.json"] = "{}"
	r.run("access user bob: the user arrives disabled")
	r.must(r.Change(ctx, "bob", func(a *account.Access) { a.Policies, a.Disabled = []string{"www"}, false }))
	r.must(account.Policies{Session: r.Session}.Remove(ctx, "careful"))
	r.run()
	r.wantEnabled("ann", "bob", "ANNKEY")

	r.edit("groups.json", `"enabled","members":["ann"]`, `"disabled","members":["bob"]`)
	r.run("access user bob: the user arrives disabled")
	r.wantEnabled("ann", "ANNKEY")
}

func revokesKeysOfStandIns(r *rig) {
	ctx := r.t.Context()
	r.must(r.Create(ctx, "ann", account.Access{}, "another-secret"))
	r.run()
	keys, err := r.AllKeys(ctx)
	r.must(err)
	r.must(r.SetKeyDisabled(ctx, keys[0].User, keys[0].Name, false))
	r.run()
	r.wantEnabled("ann", "bob", "ANNKEY")
	r.edit("users.json", "enabled", "disabled")
	r.run()
	r.wantEnabled("ann", "bob")
}

// Release 0.9.0 did not record which policies it had attached.
func disablesWithoutBasis(r *rig) {
	r.run()
	for _, user := range []string{"ann", "bob"} {
		r.attach(user, "read-only")
		r.rewrite(reserved.Users, user, func(record map[string]any) { delete(record["import"].(map[string]any), "basis") })
	}
	r.edit("user_mappings.json", "removed,www", "")
	r.run("access user bob: the user arrives disabled")
	r.wantEnabled("ann", "ANNKEY")
	r.wantNames(r.user("ann").Groups, "staff")
}
