package console

import (
	"net/http"
	"slices"
	"testing"

	"github.com/foci-store/foci/internal/identity/account"
)

func testUserGroups(t *testing.T, f *fixture) {
	const page, erin, secret = "/users/group?name=sales", "erin+s3@acme.example", "a-given-secret"
	userPage := link("/users/user", "name", erin)
	f.post(t, "/users/groups", formOf("name", "a b", "policy", "read-only")).want(t, http.StatusBadRequest, `value="a b"`, `value="read-only" checked`)
	f.post(t, "/users/groups", formOf("name", "sales", "policy", "read-only")).want(t, http.StatusSeeOther)
	f.post(t, "/users/new", formOf("name", erin, "user-group", "sales", "secret", secret)).want(t, http.StatusSeeOther)
	f.get(t, "/users").want(t, http.StatusOK, `User group <a`)
	f.get(t, "/users/groups").unescaped().want(t, http.StatusOK, `data-user-group="sales"`, erin)

	stale := f.get(t, page).formVersion(t)
	f.post(t, "/users/group/attach", formOf("name", "sales", "version", stale, "policy", "backup")).want(t, http.StatusSeeOther)
	f.post(t, "/users/group/attach", formOf("name", "sales", "version", stale)).want(t, http.StatusConflict, "someone else")
	present := func() []string { return []string{"name", "sales", "version", f.get(t, page).formVersion(t)} }
	f.confirm(t, "/users/group/disable", formOf(present()...)).want(t, http.StatusSeeOther)
	g, err := account.UserGroups{Session: f.session}.Get(t.Context(), "sales")
	noError(t, err)
	if !g.Disabled || !slices.Equal(g.Policies, []string{"backup"}) {
		t.Errorf("the user group is %+v", g)
	}
	f.confirm(t, "/users/group/remove", formOf(present()...)).want(t, http.StatusConflict, "has the members")
	f.post(t, "/users/group/join?name=sales", formOf("user", "nobody")).want(t, http.StatusNotFound, "no such user")
	f.post(t, "/users/group/leave?name=sales", formOf("user", erin)).want(t, http.StatusSeeOther)
	f.get(t, page).want(t, http.StatusOK, "has no members")
	f.post(t, "/users/join", formOf("name", erin, "version", f.get(t, userPage).formVersion(t), "user-group", "sales")).want(t, http.StatusSeeOther)
	f.get(t, userPage).want(t, http.StatusOK, `value="sales" checked`)

	addKey := func(name string) response {
		return f.post(t, link("/users/add-key", "name", erin), formOf("key", name, "access-key", "SHOPKEY", "secret", secret, "key-policy", "read-only"))
	}
	addKey("shop").want(t, http.StatusSeeOther)
	refused := addKey("other")
	refused.want(t, http.StatusConflict, "in use by key shop", `value="other"`, "Narrowed by")
	refused.wantNot(t, secret)
}
