package portal

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/catalog"
	"github.com/foci-store/foci/internal/filesys/volume"
	"github.com/foci-store/foci/internal/identity/account"
)

const privateFolders = `{"Version":"2012-10-17","Statement":[
{"Effect":"Allow","Action":"s3:ListBucket","Resource":"arn:aws:s3:::home","Condition":{"StringLike":{"s3:prefix":"${aws:username}/*"},"StringEquals":{"s3:delimiter":"/"}}},
{"Effect":"Allow","Action":["s3:GetObject","s3:PutObject","s3:DeleteObject"],"Resource":"arn:aws:s3:::home/${aws:username}/*"},
{"Effect":"Deny","Action":["s3:GetObject","s3:DeleteObject"],"Resource":"arn:aws:s3:::home/*/sealed"}]}`

func (s *site) addUserWithPolicy(t *testing.T, name, policy string) {
	t.Helper()
	must(account.Policies{Session: s.admin}.Add(t.Context(), name, []byte(policy)))
	check(t, s.users.Create(t.Context(), name, account.Access{Policies: []string{name}}, secretOf(name)))
}

func testPrivateFolder(t *testing.T, s *site) {
	s.addUserWithPolicy(t, "fay", privateFolders)
	for _, key := range []string{"fay/a/one", "fay/a/deep/two", "fay/b/sealed", "fay/b/open", "other/plan"} {
		s.put(t, "home", key, "content of "+key)
	}
	b := s.browser(t).login("fay")
	b.get("/buckets").want(http.StatusOK, "bucket=home").wantNot(`<td class="num">`)
	b.get("/buckets/settings?bucket=home").want(http.StatusOK).wantNot("with old versions and uploads", "Save settings")
	b.get("/buckets/browse?bucket=home").want(http.StatusOK, "prefix=fay%2F").wantNot("other", "upload-files")
	b.get("/buckets/browse?bucket=home&prefix=fay/").want(http.StatusOK, "upload-files", "Delete folder")
	b.get("/buckets/archive?bucket=home&prefix=fay/a/").want(http.StatusOK, "content of fay/a/one", "content of fay/a/deep/two")
	b.get("/buckets/archive?bucket=home&prefix=fay/").want(http.StatusForbidden, "would lack home/fay/b/sealed")
	b.get("/buckets/archive?bucket=home").want(http.StatusForbidden).wantNot("plan")
	b.post("/buckets/delete-selection?bucket=home", "folder", "other/", "confirmed", "yes").want(http.StatusForbidden).wantNot("plan")
	const deletion, stateField = "/buckets/delete-selection?bucket=home", `name="state" value="([^"]*)"`
	state := b.post(deletion, "folder", "fay/").want(http.StatusOK, "Delete 3 objects?", "1 object that you may not").find(stateField)
	s.put(t, "home", "fay/late", "The first confirmation does not cover this object.")
	state = b.post(deletion, "folder", "fay/", "state", state, "confirmed", "yes").want(http.StatusOK, "Nothing was done", "Delete 4 objects?").find(stateField)
	b.post(deletion, "folder", "fay/", "state", state, "confirmed", "yes").want(http.StatusForbidden, "Deleted 4 objects", "fay/b/sealed")
	if left := must(s.admin.ListPage(t.Context(), "home", client.ListOptions{})).Items; len(left) != 2 {
		t.Errorf("the bucket has %v", left)
	}

	const policy = `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Principal":"*","Action":"s3:*Object","Resource":"arn:aws:s3:::home/${aws:username}/*.txt"}}`
	check(t, catalog.New(s.admin, time.Now).Store(t.Context(), "home", catalog.Policy, []byte(policy)))
	s.addUser(t, "finn", "")
	s.put(t, "home", "finn/a.txt", "a")
	s.expireCaches()
	finn := s.browser(t).login("finn")
	finn.get("/buckets/browse?bucket=home").want(http.StatusOK, "prefix=finn%2F").wantNot("fay")
	finn.get("/buckets/browse?bucket=home&prefix=finn/a.txt").want(http.StatusOK, "upload-files", "key=finn%2Fa.txt")
}

// testViewSessions checks the rights that a page would have if it omitted a check or misused its session.
func testViewSessions(t *testing.T, s *site) {
	s.addUser(t, "vera", "*=rw")
	p := s.start(t, 0, nil)
	s.browser(t).at(p).login("vera")
	var v *view
	p.views.mu.Lock()
	for _, v = range p.views.bySession {
	}
	p.views.mu.Unlock()
	_, object := v.own.Stat(t.Context(), foci.Name{Bucket: "first", Key: "a"})
	_, record := v.data.Stat(t.Context(), foci.Name{Bucket: "foci.s3", Key: "user/vera"})
	layout := v.data.Client().SetBucket(t.Context(), "first", client.BucketSettings{Versioning: client.VersioningEnabled})
	for _, err := range []error{object, record, layout} {
		if foci.KindOf(err) != foci.Denied {
			t.Errorf("got %v, want a denial", err)
		}
	}
}

func testRemovalHidesKeys(t *testing.T, s *site) {
	s.addUserWithPolicy(t, "remy", `{"Statement":{"Effect":"Allow","Action":"s3:DeleteBucket","Resource":"arn:aws:s3:::occupied"}}`)
	s.put(t, "occupied", "merger-plan", "x")
	s.browser(t).login("remy").post("/buckets/remove?bucket=occupied").wantNot("merger-plan").want(http.StatusOK, "is not empty")
}

func testTeamBuckets(t *testing.T, s *site) {
	s.addUserWithPolicy(t, "tess", `{"Statement":{"Effect":"Allow","Action":"s3:*","Resource":"arn:aws:s3:::team-*"}}`)
	b := s.browser(t).login("tess")
	b.post("/buckets/new", "bucket", "foreign").want(http.StatusForbidden)
	b.post("/buckets/new", "bucket", "team-one").want(http.StatusSeeOther)
	const settings = "/buckets/settings?bucket=team-one"
	was := b.get(settings).want(http.StatusOK, "Save settings", "Remove bucket").find(`name="was" value="([^"]*)"`)
	b.post(settings, "was", was, "quota-objects", "5", "unit", "d", "confirmed", "yes").want(http.StatusOK, "needs the admin right")
	b.post(settings, "was", was, "compress", "on", "unit", "d", "confirmed", "yes").want(http.StatusOK, "needs the admin right")
	b.post(settings, "was", was, "versioning", "enabled", "unit", "d", "confirmed", "yes").want(http.StatusSeeOther)
	b.post("/buckets/lifecycle/add?bucket=team-one", "expire", "3", "confirmed", "yes").want(http.StatusSeeOther)
	b.get("/buckets/lifecycle?bucket=team-one&days=1").want(http.StatusOK, "behind a delete marker 3 days", "would delete nothing")
	b.post("/buckets/remove?bucket=team-one", "confirmed", "yes", "typed", "team-one").wantRedirect("/buckets")

	// A stream of live updates follows a change of the policy.
	check(t, volume.Create(t.Context(), s.admin.Client(), "team-files", volume.CreateOptions{}))
	updates := b.live("filesystem-list")
	updates.until("team-files")
	must(account.Policies{Session: s.admin}.Set(t.Context(), "tess", []byte(strings.ReplaceAll(privateFolders, "home", "team-files"))))
	s.expireCaches()
	updates.until("No file systems")
}
