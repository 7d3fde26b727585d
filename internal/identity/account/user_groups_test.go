package account

import (
	"slices"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/s3proto/iam"
)

var allowAll = []byte(`{"Statement":{"Effect":"Allow","Action":"s3:*","Resource":"*"}}`)

// decides returns the decision of a client's identity policies about an action on an object.
func decides(c *Client, action string) iam.Decision {
	d, _ := c.Policies.Decide(&iam.Request{Principal: c.Name, Action: action, Resource: "docs/a", Value: func(string) (string, bool) { return "", false }})
	return d
}

func testUserGroups(t *testing.T, r *rig) {
	const name = "erin+s3@acme.example"
	ctx, groups, policies := t.Context(), UserGroups{r.Session}, Policies{r.Session}
	must(policies.Add(ctx, "all", allowAll))(t)
	must(policies.Add(ctx, "keep", denyDeletes))(t)
	check(t, groups.Add(ctx, UserGroup{Name: "staff", Policies: []string{"all", "keep"}}))
	pair := r.addUser(name, "")
	check(t, r.roles.Add(ctx, Role{Name: "staff", Rights: "*=rw", Users: []string{name}}))
	user, key, chosen := r.client(pair), r.addKey(name, KeySpec{Name: "app"}), r.addKey(name, KeySpec{Name: "old", AccessKey: "OLDKEY"})
	own, inRole := r.issue(user, SessionRequest{}), r.issue(user, SessionRequest{Role: "staff"})
	want := func(when string, get, remove iam.Decision) {
		t.Helper()
		for kind, c := range map[string]*Client{
			"secret": r.client(pair), "key": r.client(key), "chosen key": r.client(chosen), "session": must(r.session(own))(t), "role": must(r.session(inRole))(t),
			"login": must(r.Resolve(ctx, user.Identity, r.later()))(t), "owner": must(r.Present(ctx, name, "", "", r.now))(t),
		} {
			get := get
			if kind == "role" && get == iam.Allowed {
				get = iam.NoMatch
			}
			if a, b := decides(c, "s3:GetObject"), decides(c, "s3:DeleteObject"); a != get || b != remove {
				t.Errorf("%s, the %s gets the decisions %v and %v, want %v and %v", when, kind, a, b, get, remove)
			}
		}
	}
	join := func(names ...string) error { return r.Change(ctx, name, func(a *Access) { a.Groups = names }) }
	change := func(change func(*UserGroup)) error {
		return groups.Change(ctx, "staff", func(g *UserGroup) error { change(g); return nil })
	}

	wantError(t, join("nobody"), foci.NotFound, "user group nobody")
	check(t, join("staff"))
	want("as a member", iam.Allowed, iam.Denied)
	wantError(t, groups.Remove(ctx, "staff"), foci.PreconditionFailed, name)
	wantError(t, policies.Remove(ctx, "keep"), foci.PreconditionFailed, "user group staff")
	check(t, change(func(g *UserGroup) { g.Disabled = true }))
	want("in a disabled user group", iam.NoMatch, iam.Denied)

	r.writeRecord(reserved.UserGroups+"staff", []byte("damaged"))
	want("in a damaged user group", iam.Denied, iam.Denied)
	check(t, change(func(g *UserGroup) { g.Policies = append(g.Policies, "all") }))
	want("after a change of a damaged user group", iam.Denied, iam.Denied)
	check(t, change(func(g *UserGroup) { g.Policies = []string{"all", "keep"} }))
	want("after the repair", iam.Allowed, iam.Denied)
	check(t, groups.table().Delete(ctx, "staff"))
	want("in a missing user group", iam.Denied, iam.Denied)
	check(t, join())
	want("after leaving", iam.NoMatch, iam.NoMatch)
}

// testUserGroupDelay checks that a cached user group does not extend the time for which a key's client is cached.
func testUserGroupDelay(t *testing.T, r *rig) {
	ctx, groups := t.Context(), UserGroups{r.Session}
	check(t, groups.Add(ctx, UserGroup{Name: "staff", Policies: []string{"backup"}}))
	for _, name := range []string{"ann", "bob"} {
		check(t, r.Create(ctx, name, Access{Groups: []string{"staff"}}, NewSecret()))
	}
	must(r.Directory.Find(ctx, "ann", r.now))(t)
	check(t, groups.Change(ctx, "staff", func(g *UserGroup) error { g.Disabled = true; return nil }))
	if must(r.Directory.Find(ctx, "bob", r.now.Add(CacheTTL/2)))(t).Policies.HasAllow() {
		t.Error("a client that was looked up after the change has the former policies")
	}
	check(t, r.Remove(ctx, "ann"))
	r.addUser("ann", "")
	if members := must(groups.Members(ctx, nil))(t)["staff"]; !slices.Equal(members, []string{"bob"}) {
		t.Errorf("after a takeover, the members are %q", members)
	}
}

func testLastAdminInUserGroup(t *testing.T, r *rig) {
	ctx, groups, admins := t.Context(), UserGroups{r.Session}, Administrators{Users: r.Users}
	must(Policies{r.Session}.Add(ctx, "keep", denyDeletes))(t)
	check(t, groups.Add(ctx, UserGroup{Name: "staff"}))
	check(t, groups.Add(ctx, UserGroup{Name: "bound", Policies: []string{"keep"}}))
	check(t, r.Create(ctx, "boss", Access{Rights: r.rights("*=rw,admin"), Groups: []string{"staff"}}, NewSecret()))
	check(t, admins.CheckUserGroup(ctx, "staff", nil))
	wantError(t, admins.CheckUserGroup(ctx, "staff", []string{"keep"}), ErrLastAdministrator, "")
	wantError(t, admins.CheckUser(ctx, "boss", func(a *Access) { a.Groups = []string{"bound"} }), ErrLastAdministrator, "")
}
