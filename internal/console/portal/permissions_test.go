package portal

import (
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/buckets/catalog"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/testing/bubble"
)

func TestAccessPages(t *testing.T) {
	onSite(1, []siteTest{
		{"PolicyPage", testPolicyPage},
		{"PolicyPageRights", testPolicyPageRights},
		{"WriterCannotWeaken", testWriterCannotWeaken},
		{"AdministratorRoutes", testAdministratorRoutes},
		{"UserGroupBindsAdministrator", testUserGroupBindsAdministrator},
		{"ServingSettings", testServingSettings},
		{"OwnPolicies", testOwnPolicies},
		{"NewKey", testNewKey},
		{"OperatorDetails", testOperatorDetails},
	})(t)
}

const versionPattern = `name="version" value="([^"]+)"`

// readPolicy returns a bucket policy that lets a principal read all objects.
func readPolicy(bucket, principal string) string {
	return `{"Statement":{"Effect":"Allow","Principal":"` + principal + `",` + "\n" + `"Action":"s3:GetObject","Resource":"arn:aws:s3:::` + bucket + `/*"}}`
}

func (s *site) storedPolicy(t *testing.T, bucket string) string {
	return string(must(catalog.New(s.admin, time.Now).Read(t.Context(), bucket, catalog.Policy)))
}

func testPolicyPage(t *testing.T, s *site) {
	const policy, public, remove = "/buckets/policy?bucket=web", "/buckets/public?bucket=web", "/buckets/policy/remove?bucket=web"
	s.put(t, "web", "a", "a")
	s.addUser(t, "wes", "web=rw")
	b := s.browser(t).login("wes")
	version := func(page string) string { return b.get(page).find(versionPattern) }
	none := version(policy)
	b.get(public).want(http.StatusOK, `data-status="private"`)

	misspelled := strings.Replace(readPolicy("web", "*"), "Action", "Actoin", 1)
	b.post(policy, "version", none, "text", misspelled).want(http.StatusBadRequest, "line 2, column 1", misspelled)
	b.post(policy, "version", none, "text", readPolicy("other", "*")).want(http.StatusBadRequest, "line 2", "invalid resource")
	b.post(policy, "text", readPolicy("web", "*")).want(http.StatusBadRequest, "version")
	b.post(policy, "version", none, "text", readPolicy("web", "*")).wantRedirect(policy)
	s.awaitAudit(t, `"console.change"`, `"principal":"client/wes"`, `"bucket":"web"`, "Saved the policy")
	b.get(public).want(http.StatusOK, `data-status="public"`)

	b.post(public, "version", none, "BlockPublicPolicy", "on", "RestrictPublicBuckets", "on").wantRedirect(public)
	b.post(public, "version", none).want(http.StatusConflict, "someone else", "BlockPublicPolicy, RestrictPublicBuckets")
	b.get(public).want(http.StatusOK, `data-status="private"`, `name="BlockPublicPolicy" checked`).wantNot(`name="BlockPublicAcls" checked`)
	wider := strings.Replace(readPolicy("web", "*"), "s3:GetObject", "s3:GetObject*", 1)
	b.post(policy, "version", version(policy), "text", wider).want(http.StatusForbidden, "BlockPublicPolicy", "<textarea")

	stale := version(policy)
	conflict := b.post(policy, "version", none, "text", readPolicy("web", "ann")).want(http.StatusConflict, readPolicy("web", "ann"), `"Principal":"*"`)
	b.post(policy, "version", conflict.find(versionPattern), "text", readPolicy("web", "ann")).wantRedirect(policy)
	b.post(remove, "version", stale, "confirmed", "yes").want(http.StatusConflict)
	b.post(remove, "version", none, "confirmed", "yes").want(http.StatusBadRequest, "no policy to remove")
	if got := s.storedPolicy(t, "web"); got != readPolicy("web", "ann") {
		t.Errorf("the stored policy is %s", got)
	}
	b.post(remove, "version", version(policy), "confirmed", "yes").wantRedirect(policy)
	b.get(policy).want(http.StatusOK, "The bucket has no policy")
}

func testPolicyPageRights(t *testing.T, s *site) {
	const query = "?bucket=team"
	ctx, policies := t.Context(), account.Policies{Session: s.admin}
	stored := `{"Statement":{"Sid":"stored-text","Effect":"Allow","Principal":"ann","Action":"s3:*","Resource":"arn:aws:s3:::team"}}`
	s.put(t, "team", "a", "a")
	must(policies.Add(ctx, "team", []byte(`{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"s3:*","Resource":"arn:aws:s3:::team*"}}`)))
	must(policies.Add(ctx, "no-secrets", []byte(`{"Version":"2012-10-17","Statement":{"Effect":"Deny","Action":"s3:GetObject","Resource":"arn:aws:s3:::team/secret"}}`)))
	for _, c := range []struct {
		user, rights, policy string
		limitedKey           bool
		reads, changes       bool
	}{
		{user: "viewer", rights: "team=r", reads: true},
		{user: "dropper", rights: "team=w"},
		{user: "writer", rights: "team=w", policy: "read-only", changes: true},
		{user: "member", policy: "team", reads: true, changes: true},
		{user: "uploader", policy: "write-data"},
		{user: "denied", rights: "team=rw", policy: "no-secrets", reads: true},
		{user: "keyed", rights: "team=rw", limitedKey: true, reads: true},
		{user: "stranger", rights: "first=rw"},
	} {
		check(t, catalog.New(s.admin, time.Now).Store(ctx, "team", catalog.Policy, []byte(stored)))
		check(t, s.users.Create(ctx, c.user, account.Access{Rights: must(rights.Parse(c.rights)), Policies: strings.Fields(c.policy)}, secretOf(c.user)))
		pair := account.Pair{AccessKey: c.user, SecretKey: secretOf(c.user)}
		if c.limitedKey {
			pair = must(s.users.AddKey(ctx, c.user, account.KeySpec{Name: "app", Expires: time.Now().Add(time.Hour)}, account.NewSecret()))
		}
		s.expireCaches()
		b := s.browser(t).loginWith(pair.AccessKey, pair.SecretKey)
		page := b.get("/buckets/policy" + query).Body
		if strings.Contains(page, "stored-text") != c.reads || strings.Contains(page, "Save policy") != c.changes {
			t.Errorf("%s: want reads=%v and changes=%v:\n%s", c.user, c.reads, c.changes, page)
		}
		if c.user == "stranger" && strings.ReplaceAll(b.get("/buckets/policy?bucket=absent").Body, "absent", "team") != page {
			t.Errorf("a hidden bucket differs from a missing bucket:\n%s", page)
		}
		if conflict := b.post("/buckets/policy"+query, "version", "missing", "text", readPolicy("team", "ann")); !c.reads {
			conflict.wantNot("stored-text")
		}
		status := map[bool]int{true: http.StatusSeeOther, false: http.StatusForbidden}[c.changes]
		for _, form := range []string{"policy", "public", "policy/remove"} {
			b.post("/buckets/"+form+query, "version", "unread", "text", readPolicy("team", "ann"), "confirmed", "yes").want(status)
		}
		if changed := s.storedPolicy(t, "team") != stored; changed != c.changes {
			t.Errorf("%s: changed is %v", c.user, changed)
		}
	}
	s.awaitAudit(t, `"event":"denied"`, `"principal":"client/viewer"`, `"path":"/buckets/policy"`)
}

// testAdministratorRoutes finds the routes in the source, so that it also covers a route that is added later.
func testAdministratorRoutes(t *testing.T, s *site) {
	s.addUser(t, "orla", "*=rw")
	s.addUser(t, "hidden-admin", "*=rw,admin")
	b, admin := s.browser(t).login("orla"), s.browser(t).login("hidden-admin")
	admin.post("/users/roles/new", "name", "hidden-role", "max-duration", "1h").want(http.StatusSeeOther)
	s.awaitAudit(t, `"console.change"`, `"principal":"client/hidden-admin"`, "Added the role hidden-role")
	admin.post("/users/groups", "name", "hidden-group").want(http.StatusSeeOther)
	var routes int
	for _, file := range must(filepath.Glob("../users*.go")) {
		for _, m := range regexp.MustCompile(`rt\.(page|action)\("([^"]+)", (rt\.adminOnly)?`).FindAllStringSubmatch(string(must(os.ReadFile(file))), -1) {
			routes++
			path := m[2] + "?name=orla"
			switch {
			case m[3] == "": // foci console registers the routes for every credential.
				t.Errorf("%s does not check the admin right", m[2])
			case m[1] == "page":
				b.get(path).want(http.StatusOK, "needs administrator rights").wantNot("hidden-")
			default:
				b.post(path, "confirmed", "yes", "admin", "on").want(http.StatusForbidden, "needs administrator rights")
			}
		}
	}
	if routes < 30 {
		t.Errorf("the test has found only %d routes", routes)
	}
	s.awaitAudit(t, `"event":"denied"`, `"principal":"client/orla"`, `"path":"/users/attach"`)
}

// An e-mail address must also work as the name in the certificate with which the console connects for an administrator.
func testUserGroupBindsAdministrator(t *testing.T, s *site) {
	const name = "erin+s3@acme.example"
	ctx, groups := t.Context(), account.UserGroups{Session: s.admin}
	must(account.Policies{Session: s.admin}.Add(ctx, "binding", []byte(`{"Statement":{"Effect":"Deny","Action":"s3:DeleteObject","Resource":"*"}}`)))
	check(t, groups.Add(ctx, account.UserGroup{Name: "bound"}))
	check(t, s.users.Create(ctx, name, account.Access{Rights: rights.Full(), Groups: []string{"bound"}}, secretOf(name)))
	b := s.browser(t).login(name)
	b.get("/users/groups").want(http.StatusOK, `data-user-group="bound"`)
	check(t, groups.Change(ctx, "bound", func(g *account.UserGroup) error { g.Policies = []string{"binding"}; return nil }))
	bubble.Sleep(2 * account.CacheTTL)
	b.get("/users/groups").want(http.StatusOK, "needs administrator rights")
}

func testNewKey(t *testing.T, s *site) {
	must(account.Policies{Session: s.admin}.Add(t.Context(), "hidden-policy", []byte(`{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"s3:*","Resource":"*"}}`)))
	s.addUser(t, "nina", "first=rw")
	must(s.users.AddKey(t.Context(), "nina", account.KeySpec{Name: "given", Policies: []string{"hidden-policy"}}, account.NewSecret()))
	b := s.browser(t).login("nina")
	b.post("/keys", "name", "plain").want(http.StatusOK, "Ask an administrator for the address", `id="key-expiry">Never`)
	b.at(s.start(t, 0, func(c *Config) { c.S3 = func() *url.URL { return &url.URL{Scheme: "https", Host: "s3.example"} } }))
	created := b.post("/keys", "name", "narrow", "policy", "read-only", "expires", "30d").want(http.StatusOK, `id="s3-endpoint">https://s3.example<`)
	key := must(s.users.Keys(t.Context(), "nina"))[1]
	created.want(http.StatusOK, `id="key-expiry">`+key.Expires.Local().Format("2006-01-02 15:04:05"))
	b.get("/keys").want(http.StatusOK, "Narrowed by read-only", "Narrowed by an administrator's policy").wantNot("hidden-")
	refusal := func(policy string) string {
		return b.post("/keys", "name", "probe", "policy", policy).want(http.StatusBadRequest).Body
	}
	if refusal("hidden-policy") != refusal("no-such-policy") {
		t.Error("the refusal reveals whether a policy exists")
	}
}

func testOperatorDetails(t *testing.T, s *site) {
	s.versioned(t, "plain")
	s.put(t, "plain", "a", "a")
	s.addUser(t, "pia", "plain=rw,absent=rw")
	s.addUser(t, "opal", "*=rw,admin")
	b, admin := s.browser(t).login("pia"), s.browser(t).login("opal")
	for page, details := range map[string][]string{
		"/buckets":                       {"Disk per byte", "May still fail"},
		"/buckets/settings?bucket=plain": {"Replicas", "replica", "History"},
	} {
		check(t, admin.get(page).contains(details))
		b.get(page).wantNot(details...)
	}
	b.get("/buckets/lifecycle?bucket=plain").wantNot("foci console")
}
