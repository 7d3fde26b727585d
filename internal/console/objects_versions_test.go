package console

import (
	"fmt"
	"html"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/remote/destination"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testmain"
)

func TestFolderTasks(t *testing.T) {
	t.Parallel()
	runOnConsoles(t, 1, map[string]consoleTest{
		"restore": testRestoreFolder, "purge": testPurgeFolder, "large": testLargeFolder, "public": testPublicFolder,
		"destination": testChangeWebhook, "listed time": testReturnToListedTime,
	})
}

// nextForm returns the form with which a browser would confirm or continue a task.
func (r response) nextForm(typed string) url.Values {
	form := r.hiddenFields()
	for name := range form {
		form.Set(name, html.UnescapeString(form.Get(name)))
	}
	form.Set("typed", typed)
	return form
}

func (f *fixture) wantVersions(t *testing.T, bucket, want string) {
	t.Helper()
	var got []string
	for v, err := range f.session.ListVersions(t.Context(), bucket, client.ListVersionsOptions{}) {
		if err != nil {
			t.Fatal(err)
		}
		got = append(got, fmt.Sprintf("%s:%d", v.Key, v.Size))
	}
	if strings.Join(got, " ") != want {
		t.Fatalf("the keys and sizes of the versions are %v, want %s", got, want)
	}
}

func (f *fixture) removeObject(t *testing.T, o objectRef) {
	t.Helper()
	if _, err := f.session.Remove(t.Context(), o.Name); err != nil {
		t.Fatal(err)
	}
}

func testRestoreFolder(t *testing.T, c *testCluster, f *fixture) {
	f.setUpBucket(t, "docs", client.BucketSettings{Versioning: client.VersioningEnabled})
	changed, deleted, added, outside := refOf("docs", "a/changed"), refOf("docs", "a/deep/deleted"), refOf("docs", "a/new"), refOf("docs", "ab")
	for _, o := range []objectRef{changed, deleted, outside} {
		f.putObject(t, o, "1")
	}
	bubble.Sleep(2 * time.Second)
	at := time.Now().Format("2006-01-02T15:04:05")
	bubble.Sleep(2 * time.Second)
	f.putObject(t, changed, "22")
	f.putObject(t, added, "333")
	f.removeObject(t, deleted)
	f.removeObject(t, outside)
	bubble.Sleep(time.Second)

	const rewind, undelete = "/buckets/versions/rewind?bucket=docs&prefix=a", "/buckets/versions/undelete?bucket=docs&prefix=a/"
	f.post(t, rewind, url.Values{"at": {"2999-01-01T00:00"}}).want(t, http.StatusBadRequest, `data-field="at"`)
	c.console(t, "*=r").post(t, undelete, nil).want(t, http.StatusForbidden)
	preview := f.post(t, rewind, url.Values{"at": {at}, "remove-newer": {"on"}})
	preview.want(t, http.StatusOK, "earlier content of 2 objects", "deletes 1 object")
	bubble.Sleep(time.Second)
	for range 2 {
		f.post(t, rewind, preview.nextForm("")).want(t, http.StatusSeeOther)
		f.wantVersions(t, "docs", "a/changed:1 a/changed:2 a/changed:1 a/deep/deleted:1 a/deep/deleted:0 a/deep/deleted:1 a/new:0 a/new:3 ab:0 ab:1")
	}
	preview = f.post(t, undelete, nil)
	preview.want(t, http.StatusOK, "brings back 1 object")
	f.post(t, undelete, preview.nextForm("")).want(t, http.StatusSeeOther)
	f.wantObject(t, added, "333")
	if _, err := f.session.Stat(t.Context(), outside.Name); foci.KindOf(err) != foci.NotFound {
		t.Errorf("an object outside the folder has come back: %v", err)
	}
}

// The form's time has whole seconds, like the times in a list of versions.
func testReturnToListedTime(t *testing.T, _ *testCluster, f *fixture) {
	f.setUpBucket(t, "listed", client.BucketSettings{Versioning: client.VersioningEnabled})
	plan := refOf("listed", "plan")
	bubble.Sleep(time.Until(time.Now().Truncate(time.Second).Add(1500 * time.Millisecond)))
	listed := time.Now()
	f.putObject(t, plan, "final")
	const rewind = "/buckets/versions/rewind?bucket=listed"
	form := url.Values{"at": {listed.Format("2006-01-02T15:04:05")}, "remove-newer": {"on"}}
	f.post(t, rewind, form).want(t, http.StatusSeeOther) // The second has not ended yet, and nothing needs a change.
	bubble.Sleep(2 * time.Second)
	f.putObject(t, plan, "damaged")
	preview := f.post(t, rewind, form)
	preview.want(t, http.StatusOK, "earlier content of 1 object", "deletes 0 objects", "newest change that this includes is from "+formatTime(listed))
	f.post(t, rewind, preview.nextForm("")).want(t, http.StatusSeeOther)
	f.wantObject(t, plan, "final")
}

func testPurgeFolder(t *testing.T, _ *testCluster, f *fixture) {
	f.setUpBucket(t, "docs", client.BucketSettings{Versioning: client.VersioningEnabled, ObjectLock: &client.BucketLock{}})
	kept, gone, held := refOf("docs", "a"), refOf("docs", "b"), refOf("docs", "c")
	f.putObject(t, kept, "1")
	bubble.Sleep(2 * time.Second)
	at := time.Now().Format("2006-01-02T15:04:05")
	bubble.Sleep(2 * time.Second)
	f.putObject(t, kept, "22")
	f.putObject(t, gone, "1")
	f.removeObject(t, gone)
	if err := f.session.SetLegalHold(t.Context(), held.Name, f.putObject(t, held, "1").VersionID, true); err != nil {
		t.Fatal(err)
	}
	f.removeObject(t, held)
	bubble.Sleep(time.Second)
	f.await(t, "/buckets/browse?bucket=docs", "Old versions and deleted objects take 3 B")

	const purge = "/buckets/versions/purge?bucket=docs"
	f.post(t, purge, url.Values{"days": {"1"}}).want(t, http.StatusSeeOther)
	preview := f.post(t, purge, url.Values{"confirmed": {"yes"}, "typed": {"docs"}})
	preview.want(t, http.StatusOK, "3 old versions (2 B) of 2 objects", "1 deleted object can then never", "Object lock keeps versions of 1 object")
	f.post(t, purge, preview.nextForm("dogs")).want(t, http.StatusOK, "does not match")
	bubble.Sleep(time.Second)
	f.putObject(t, kept, "333") // The preview has not counted the version that this put replaces.
	f.wantVersions(t, "docs", "a:3 a:2 a:1 b:0 b:1 c:0 c:1")
	f.post(t, purge, preview.nextForm("docs")).want(t, http.StatusSeeOther)
	f.wantVersions(t, "docs", "a:3 a:2 c:0 c:1")
	f.get(t, "/buckets").want(t, http.StatusOK, "Purged 3 old versions (2 B). Object lock keeps versions of 1 object.")

	// An object whose version of that time was purged must not count as a newer object.
	f.putObject(t, refOf("docs", "d"), "1")
	bubble.Sleep(time.Second)
	f.post(t, "/buckets/versions/rewind?bucket=docs", url.Values{"at": {at}, "remove-newer": {"on"}}).want(t, http.StatusOK, "deletes 1 object", "history of 1 object does not reach")
}

func testLargeFolder(t *testing.T, _ *testCluster, f *fixture) {
	testmain.Slow(t)
	f.setUpBucket(t, "docs", client.BucketSettings{Versioning: client.VersioningEnabled})
	name := func(i int) objectRef { return refOf("docs", fmt.Sprintf("a\n%04d", i)) }
	f.putObjects(t, stepObjects+1, "x", name)
	f.removeObject(t, name(0))
	f.removeObject(t, name(stepObjects))
	const undelete = "/buckets/versions/undelete?bucket=docs"
	step := f.post(t, undelete, f.post(t, undelete, nil).nextForm(""))
	step.want(t, http.StatusOK, "data-continue", "Restored 1 object.")
	f.post(t, undelete, step.nextForm("")).want(t, http.StatusSeeOther)
	f.get(t, "/buckets").want(t, http.StatusOK, "Restored 2 objects.")
	f.wantObject(t, name(stepObjects), "x")
}

func testPublicFolder(t *testing.T, _ *testCluster, f *fixture) {
	f.putObject(t, refOf("site", "a"), "a")
	const deny = `{"Version":"2012-10-17","Statement":{"Sid":"Own","Effect":"Deny","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::site/*.key"}}`
	f.post(t, "/buckets/policy?bucket=site", url.Values{"text": {deny}, "version": {versionMissing}}).want(t, http.StatusSeeOther)
	f.get(t, "/buckets").wantNot(t, "Public<")
	for range 2 {
		f.confirm(t, "/buckets/publish?bucket=site&prefix=a*", nil).want(t, http.StatusSeeOther)
	}
	policy := f.get(t, "/buckets/policy?bucket=site")
	policy.want(t, http.StatusOK, "site/*.key", "Own", "site/a${*}/*")
	if n := strings.Count(policy.Body, "&#34;Allow&#34;"); n != 1 {
		t.Errorf("the policy has %d Allow statements, want 1", n)
	}
	f.get(t, "/buckets").want(t, http.StatusOK, "Public<")
	f.get(t, "/buckets/browse?bucket=site&prefix=a*/b/").want(t, http.StatusOK, "Public<")
	f.get(t, "/buckets/browse?bucket=site&prefix=ab/").wantNot(t, "Public<")
	f.confirm(t, "/buckets/publish?bucket=site&prefix=b", nil).want(t, http.StatusSeeOther)
	f.post(t, "/buckets/public?bucket=site", url.Values{"BlockPublicPolicy": {"on"}, "version": {versionUnread}}).want(t, http.StatusSeeOther)
	f.confirm(t, "/buckets/unpublish?bucket=site&prefix=a*/", nil).want(t, http.StatusSeeOther)
	f.confirm(t, "/buckets/unpublish?bucket=site&prefix=b/", nil).want(t, http.StatusSeeOther)
	for _, setting := range []string{"BlockPublicPolicy", "RestrictPublicBuckets"} {
		f.post(t, "/buckets/public?bucket=site", url.Values{setting: {"on"}, "version": {versionUnread}}).want(t, http.StatusSeeOther)
		f.confirm(t, "/buckets/publish?bucket=site", nil).want(t, http.StatusConflict, "public access block")
	}
	policy = f.get(t, "/buckets/policy?bucket=site")
	policy.want(t, http.StatusOK, "site/*.key")
	policy.wantNot(t, "&#34;Allow&#34;")
}

func testChangeWebhook(t *testing.T, _ *testCluster, f *fixture) {
	receiver := bubble.Server(t, http.NotFoundHandler()).URL
	f.post(t, alertFormPath, url.Values{"name": {"chat"}, "address": {receiver + "/mistyped"}}).want(t, http.StatusSeeOther)
	const page = "/jobs/destination?name=chat"
	shown := f.get(t, page)
	shown.wantNot(t, "mistyped")
	form := shown.nextForm("")
	form.Set("address", "no address")
	f.post(t, page, form).want(t, http.StatusBadRequest, `data-field="address"`)
	form.Set("address", receiver+"/right")
	f.post(t, page, form).want(t, http.StatusSeeOther)
	form.Set("address", receiver+"/outdated")
	f.post(t, page, form).want(t, http.StatusConflict, "someone else has changed")
	f.confirm(t, "/jobs/destination/remove?name=chat", nil).want(t, http.StatusConflict, "in use by alerts-chat")
	if got, err := destination.NewStore(f.session).URL(t.Context(), "chat"); got != receiver+"/right" {
		t.Errorf("the webhook has the URL %q, error %v", got, err)
	}
}
