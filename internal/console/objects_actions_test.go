package console

import (
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/s3/request"
)

// ask requests the confirmation of an action, and returns the form that a browser would send to confirm it.
func (f *fixture) ask(t *testing.T, action string, texts ...string) url.Values {
	t.Helper()
	page := f.post(t, action, nil)
	page.want(t, http.StatusOK, texts...)
	return page.hiddenFields()
}

func (r response) hiddenFields() url.Values {
	form := url.Values{}
	for _, m := range regexp.MustCompile(`type="hidden" name="([^"]*)" value="([^"]*)"`).FindAllStringSubmatch(r.Body, -1) {
		form.Set(m[1], m[2])
	}
	return form
}

func (f *fixture) setVersioning(t *testing.T, bucket string, v client.Versioning) {
	t.Helper()
	if err := f.client.SetBucket(t.Context(), bucket, client.BucketSettings{Versioning: v}); err != nil {
		t.Fatal(err)
	}
}

const askedAgain = "changed after you were asked"

func testChangeDuringConfirmation(t *testing.T, c *testCluster, f *fixture) {
	other := c.console(t, "*=rw,admin")
	o := refOf("confirming", "a")
	other.putObject(t, o, "unversioned")
	other.setVersioning(t, o.Bucket, client.VersioningEnabled)
	kept := objectRef{o.Name, other.putObject(t, o, "kept").VersionID}
	other.putObject(t, o, "current")

	// With versioning suspended, both actions destroy the unversioned content.
	restore, remove := f.ask(t, kept.URL("restore"), "versions are kept"), f.ask(t, o.URL("delete"), "you can restore")
	const addRule = "/buckets/lifecycle/add?bucket=confirming"
	rule := f.post(t, addRule, url.Values{"expire": {"1"}})
	rule.want(t, http.StatusOK, "behind a delete marker")
	other.setVersioning(t, o.Bucket, client.VersioningSuspended)
	f.post(t, kept.URL("restore"), restore).want(t, http.StatusOK, askedAgain, "permanently", "11 B")
	f.post(t, o.URL("delete"), remove).want(t, http.StatusOK, askedAgain, "permanently", "11 B")
	f.wantObject(t, o, "current")
	f.post(t, addRule, rule.hiddenFields()).want(t, http.StatusOK, askedAgain, "Permanently deletes")

	null := objectRef{o.Name, client.NullVersion}
	restore, purge := f.ask(t, kept.URL("restore")), f.ask(t, null.URL("delete-version"))
	other.putObject(t, o, "unseen")
	f.post(t, null.URL("delete-version"), purge).want(t, http.StatusOK, askedAgain)
	again := f.post(t, kept.URL("restore"), restore)
	again.want(t, http.StatusOK, askedAgain, "6 B")
	f.wantObject(t, o, "unseen")
	f.post(t, kept.URL("restore"), again.hiddenFields()).want(t, http.StatusSeeOther)
	f.wantObject(t, o, "kept")
}

func testSuspendedVersioning(t *testing.T, c *testCluster, f *fixture) {
	o := refOf("suspended", "a")
	f.putObject(t, o, "unversioned")
	f.setVersioning(t, o.Bucket, client.VersioningEnabled)
	kept := objectRef{o.Name, f.putObject(t, o, "kept").VersionID}
	if _, err := f.session.Remove(t.Context(), o.Name); err != nil {
		t.Fatal(err)
	}
	f.upload(t, "GET", uploadURL(o), nil, uploadReady, "")
	f.setVersioning(t, o.Bucket, client.VersioningSuspended)
	f.upload(t, "GET", uploadURL(o), nil, uploadExists, "permanently")

	c.Nodes[0].SignLinksWith(echoSigner{})
	null := f.get(t, o.URL("object")).actions("restore")[1]
	shared := f.post(t, strings.Replace(null, "restore", "share", 1), url.Values{"expires": {"15m"}})
	shared.want(t, http.StatusOK, ",null,", "downloads the new content")

	f.confirm(t, kept.URL("restore"), nil).want(t, http.StatusSeeOther)
	f.wantObject(t, o, "kept")
}

func TestRestoreShowsPoliciesTheExactSource(t *testing.T) {
	n := foci.Name{Bucket: "notes", Key: "c++ notes"}
	q := restoreQuery(n, &client.ObjectVersion{ID: client.NullVersion})
	if got, _, err := request.ParseSource(q.Header.Get(request.CopySourceHeader)); got != n || err != nil {
		t.Errorf("the source is %v, want %v: %v", got, n, err)
	}
}
