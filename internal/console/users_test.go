package console

import (
	"fmt"
	"net/http"
	"net/url"
	"reflect"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/s3proto/sigv4"
	"github.com/foci-store/foci/internal/transport/auth"
)

// submatch returns the first group of the first match of pattern in the body.
func (r response) submatch(t testing.TB, pattern string) string {
	t.Helper()
	m := regexp.MustCompile(pattern).FindStringSubmatch(r.Body)
	if m == nil {
		t.Fatalf("the response does not match %s:\n%s", pattern, r.Body)
	}
	return m[1]
}

// takeSecret follows the redirect to a new key, and checks that the key is shown exactly once.
func takeSecret(t *testing.T, f *fixture, created response, texts ...string) string {
	t.Helper()
	created.want(t, http.StatusSeeOther)
	to := created.Header.Get("Location")
	f.do(t, "HEAD", to, nil).want(t, http.StatusOK)
	shown := f.get(t, to)
	shown.want(t, http.StatusOK, texts...)
	secret := shown.submatch(t, `id="secret-key"[^>]*>([0-9a-f]{40})<`)
	if got := shown.Header.Get("Cache-Control"); got != "no-store" {
		t.Errorf("the page with the secret has Cache-Control %q", got)
	}
	if strings.Contains(fmt.Sprint(created, shown.Header), secret) {
		t.Error("the secret is in the redirect or in a header")
	}
	f.get(t, to).wantNot(t, secret)
	return secret
}

// userFields returns the hidden fields of the forms on a user's page, and the given pairs.
func userFields(t *testing.T, f *fixture, name string, pairs ...string) url.Values {
	t.Helper()
	form := url.Values{"name": {name}, "version": {f.get(t, "/users/user?name="+name).submatch(t, `name="version" value="([^"]+)"`)}}
	for i := 0; i < len(pairs); i += 2 {
		form.Add(pairs[i], pairs[i+1])
	}
	return form
}

// wantUser checks the rights and the valid secrets that an S3 gateway finds for a user.
func wantUser(t *testing.T, f *fixture, name, allowed string, secrets ...string) {
	t.Helper()
	c, err := account.NewDirectory(auth.FixedKeys(clusterKey), account.Users{Session: f.session}).Find(t.Context(), name, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	if c.Rights.String() != allowed || !reflect.DeepEqual(c.Secrets, sigv4.NewSecrets(secrets...)) {
		t.Fatalf("user %s has the rights %q, want %q and exactly the %d secrets that were shown", name, c.Rights, allowed, len(secrets))
	}
}

func TestUserPages(t *testing.T) {
	t.Parallel()
	runOnConsoles(t, 1, map[string]consoleTest{
		"add, change and rotate": testUserKeys,
		"remove and add again":   testUserRemoval,
		"name of a role":         testRemovedRoleName,
		"bad input":              testUserBadInput,
		"without the right":      testUsersWithoutAdmin,
	})
}

func testUserKeys(t *testing.T, _ *testCluster, f *fixture) {
	f.get(t, "/users").want(t, http.StatusOK, "No users yet")
	add := url.Values{"name": {"alice"}, "all": {"r"}, "bucket": {"photos", ""}, "access": {"rw", "r"}}
	first := takeSecret(t, f, f.post(t, "/users/new", add))
	f.post(t, "/users/new", add).want(t, http.StatusConflict, "already exists")
	wantUser(t, f, "alice", "*=r,photos=rw", first)
	list := f.get(t, "/users")
	list.want(t, http.StatusOK, `data-user="alice"`, "photos", "Read and write")
	list.wantNot(t, first)
	f.get(t, "/users?after=alice").wantNot(t, `data-user="alice"`)

	outdated := userFields(t, f, "alice", "all", "rw")
	f.post(t, "/users/rights", userFields(t, f, "alice", "bucket", "music", "access", "w")).want(t, http.StatusSeeOther)
	f.post(t, "/users/rights", outdated).want(t, http.StatusConflict, "changed by another request")
	wantUser(t, f, "alice", "music=w", first)

	rotate := userFields(t, f, "alice")
	f.post(t, "/users/rotate", rotate).want(t, http.StatusOK, "Rotate the key of alice?")
	wantUser(t, f, "alice", "music=w", first)
	second := takeSecret(t, f, f.confirm(t, "/users/rotate", rotate))
	f.confirm(t, "/users/rotate", rotate).want(t, http.StatusConflict) // A second rotation would revoke the first key.
	wantUser(t, f, "alice", "music=w", second, first)

	third := takeSecret(t, f, f.confirm(t, "/users/rotate", userFields(t, f, "alice", "revoke", "on")))
	wantUser(t, f, "alice", "music=w", third)
}

func testUserRemoval(t *testing.T, _ *testCluster, f *fixture) {
	add := url.Values{"name": {"bob"}}
	secret := takeSecret(t, f, f.post(t, "/users/new", add))
	remove := userFields(t, f, "bob")
	f.post(t, "/users/remove", remove).want(t, http.StatusOK, "Remove the user bob?")
	wantUser(t, f, "bob", "", secret)
	f.confirm(t, "/users/remove", remove).want(t, http.StatusSeeOther)
	f.get(t, "/users").wantNot(t, `data-user="bob"`)

	f.get(t, "/users/new").wantNot(t, "take-over")
	for _, consent := range []string{"", "another-name"} {
		add.Set("take-over", consent)
		f.post(t, "/users/new", add).want(t, http.StatusConflict, "belonged to a removed user", `name="take-over" value="bob">`)
	}
	add.Set("take-over", "bob")
	secret = takeSecret(t, f, f.post(t, "/users/new", add))
	f.confirm(t, "/users/remove", remove).want(t, http.StatusConflict) // The form is for the earlier user of that name.
	wantUser(t, f, "bob", "", secret)
}

func testRemovedRoleName(t *testing.T, _ *testCluster, f *fixture) {
	add := formOf("name", "auditors", "max-duration", "1h")
	f.post(t, "/users/roles/new", add).want(t, http.StatusSeeOther)
	noError(t, account.Roles{Session: f.session}.Remove(t.Context(), "auditors"))
	f.post(t, "/users/roles/new", add).want(t, http.StatusConflict, "belonged to a removed role", `name="take-over" value="auditors">`)
	add.Set("take-over", "auditors")
	f.post(t, "/users/roles/new", add).want(t, http.StatusSeeOther)
}

func testUserBadInput(t *testing.T, _ *testCluster, f *fixture) {
	const markup = `"><script>alert(1)</script>`
	for _, form := range []url.Values{
		{"name": {markup}},
		{"name": {"carol"}, "all": {"r,admin"}},
		{"name": {"carol"}, "bucket": {markup}, "access": {"r"}},
		{"name": {"carol"}, "bucket": {"admin,photos"}, "access": {"r"}},
		{"name": {"carol"}, "bucket": {"photos"}},
		{"name": {"carol"}, "bucket": {"photos", "photos"}, "access": {"r", "w"}},
	} {
		r := f.post(t, "/users/new", form)
		r.want(t, http.StatusBadRequest, `action="/users/new"`, `class="notice bad"`)
		r.wantNot(t, "<script>alert")
	}
	f.get(t, "/users/user?name=carol").want(t, http.StatusNotFound)
	f.confirm(t, "/users/remove", url.Values{"name": {"alice"}}).want(t, http.StatusBadRequest)
}

func testUsersWithoutAdmin(t *testing.T, c *testCluster, admin *fixture) {
	secret := takeSecret(t, admin, admin.post(t, "/users/new", url.Values{"name": {"dave"}}))
	f := c.console(t, "*=rw")
	for _, path := range []string{"/users", "/users/new", "/users/user?name=dave"} {
		r := f.get(t, path)
		r.want(t, http.StatusOK, "needs administrator rights")
		r.wantNot(t, "<form", "/users/new", "dave")
	}
	for _, path := range []string{"/users/new", "/users/rights", "/users/rotate", "/users/remove"} {
		f.confirm(t, path, userFields(t, admin, "dave", "all", "rw")).want(t, http.StatusForbidden, "needs administrator rights")
	}
	wantUser(t, admin, "dave", "", secret)
}

// FuzzRightsForm checks that a form grants only the rights that its fields select.
func FuzzRightsForm(f *testing.F) {
	f.Add("r", "photos", "rw")
	f.Add("", "admin,photos", "r")
	f.Add("", "*", "rw")
	f.Add("r,admin", "", "")
	f.Fuzz(func(t *testing.T, all, bucket, ops string) {
		form := readRightsForm(url.Values{"all": {all}, "bucket": {bucket}, "access": {ops}})
		r, err := form.parse()
		if err == nil && (r.Allows(rights.Admin, "") || !reflect.DeepEqual(rightsFormOf(r), form)) {
			t.Errorf("the form %+v gives the rights %q", form, r)
		}
	})
}
