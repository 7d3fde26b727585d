package portal

import (
	"net/http"
	"sync"
	"testing"

	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/testing/testprovider"
)

const (
	lastAdministrator = "last administrator"
	policyWithAllow   = `{"Statement":{"Effect":"Allow","Action":"s3:GetObject","Resource":"arn:aws:s3:::first/*"}}`
	policyWithDeny    = `{"Statement":{"Effect":"Deny","Action":"s3:GetObject","Resource":"arn:aws:s3:::first/*"}}`
)

// submit sends a confirmed form with the version that a page shows.
func (b *browser) submit(page, action, name string, pairs ...string) response {
	b.t.Helper()
	version := b.get(page + "?name=" + name).find(`name="version" value="([^"]+)"`)
	return b.post(action, append([]string{"name", name, "version", version, "confirmed", "yes"}, pairs...)...)
}

func addPolicies(t *testing.T, s *site) {
	must(account.Policies{Session: s.admin}.Add(t.Context(), "allow", []byte(policyWithAllow)))
	must(account.Policies{Session: s.admin}.Add(t.Context(), "deny", []byte(policyWithDeny)))
}

func testLastAdministrator(t *testing.T, s *site) {
	addPolicies(t, s)
	for _, name := range []string{"ada", "disabled", "fenced", "listed"} {
		s.addUser(t, name, "admin")
	}
	s.addUser(t, "plain", "*=rw")
	check(t, s.users.Change(t.Context(), "disabled", func(a *account.Access) { a.Disabled = true }))
	check(t, s.users.Change(t.Context(), "fenced", func(a *account.Access) { a.Policies = []string{"deny"} }))
	s.denied.Store(rights.Client("listed"), true)

	const page = "/users/user"
	b := s.browser(t).login("ada")
	b.submit(page, "/users/remove", "ada").want(http.StatusConflict, lastAdministrator)
	b.submit(page, "/users/disable", "ada").want(http.StatusConflict, lastAdministrator)
	b.submit(page, "/users/rights", "ada", "all", "rw").want(http.StatusConflict, lastAdministrator)
	b.submit(page, "/users/attach", "ada", "policy", "deny").want(http.StatusConflict, lastAdministrator)
	b.submit(page, "/users/rights", "ada", "all", "r", "admin", "on").want(http.StatusSeeOther)
	b.submit(page, "/users/attach", "ada", "policy", "allow").want(http.StatusSeeOther)
	b.submit("/users/policy", "/users/policy", "allow", "text", policyWithDeny).want(http.StatusConflict, lastAdministrator)
	b.submit("/users/policy", "/users/policy", "deny", "text", policyWithDeny).want(http.StatusSeeOther)
	b.submit(page, "/users/remove", "fenced").want(http.StatusSeeOther)

	b.submit(page, "/users/enable", "disabled").want(http.StatusSeeOther)
	b.submit(page, "/users/remove", "ada").want(http.StatusSeeOther)
}

func testAdministratorsRemoveEachOther(t *testing.T, s *site) {
	names := []string{"ada", "bo"}
	var removals []func()
	for _, name := range names {
		s.addUser(t, name, "admin")
	}
	for i, name := range names {
		b, other := s.browser(t).login(name), names[1-i]
		version := b.get("/users/user?name=" + other).find(`name="version" value="([^"]+)"`)
		removals = append(removals, func() { b.post("/users/remove", "name", other, "version", version, "confirmed", "yes") })
	}
	var running sync.WaitGroup
	for _, remove := range removals {
		running.Go(remove)
	}
	running.Wait()
	for _, err := range s.users.All(t.Context()) {
		check(t, err)
		return
	}
	t.Error("both administrators were removed")
}

func testLastAdministratorFromProvider(t *testing.T, s *site) {
	addPolicies(t, s)
	s.addUser(t, "ada", "admin")
	check(t, account.Roles{Session: s.admin}.Add(t.Context(), account.Role{Name: "ops", Rights: "admin", Policies: []string{"allow"}}))
	p := testprovider.Start(t)
	p.Register(t, s.admin, "corp", testprovider.Group("ops", "ops"))
	s.expireCaches()
	// A rule does not prove that anybody can log in.
	s.browser(t).login("ada").submit("/users/user", "/users/remove", "ada").want(http.StatusConflict, lastAdministrator)
	b := s.browser(t).loginAt(p, "corp", "ann", "ops")
	b.submit("/users/user", "/users/remove", "ada").want(http.StatusSeeOther)

	const role, provider = "/users/role", "/users/provider"
	rule := b.get(provider + "?name=corp").find(`name="rule" value="([^"]+)"`)
	for _, refused := range []response{
		b.submit(role, role, "ops", "max-duration", "12h"),
		b.submit(role, role, "ops", "max-duration", "12h", "admin", "on", "policy", "deny"),
		b.submit(role, role+"/remove", "ops"),
		b.submit("/users/policy", "/users/policy", "allow", "text", policyWithDeny),
		b.submit(provider, provider, "corp", "audiences", "other", "remove-client-secret", "on", "allow-http", "on"),
		b.submit(provider, provider+"/unmap", "corp", "rule", rule),
		b.submit(provider, provider+"/block", "corp", "subject", "ann"),
		b.submit(provider, provider+"/remove", "corp", "typed", "corp"),
	} {
		refused.want(http.StatusConflict, lastAdministrator)
	}
	b.submit(role, role, "ops", "max-duration", "1d", "admin", "on").want(http.StatusSeeOther)
	b.submit(provider, provider+"/block", "corp", "subject", "bo").want(http.StatusSeeOther)
	s.addUser(t, "cy", "admin")
	b.submit(provider, provider+"/remove", "corp", "typed", "corp").want(http.StatusSeeOther)
}
