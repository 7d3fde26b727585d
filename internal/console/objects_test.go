package console

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"html"
	"io"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/sharelink"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/transport/auth"
)

func TestObjectBrowser(t *testing.T) {
	t.Parallel()
	runOnConsoles(t, 1, map[string]consoleTest{
		"awkward keys":               testAwkwardKeys,
		"bad addresses":              testBadObjectAddresses,
		"paging":                     testFolderPaging,
		"versions":                   testObjectVersions,
		"many versions":              testManyObjectVersions,
		"delete":                     testDeleteObject,
		"selection":                  testSelection,
		"tags and holds":             testTagsAndHolds,
		"share":                      testShareObject,
		"change during confirmation": testChangeDuringConfirmation,
		"suspended versioning":       testSuspendedVersioning,
		"object lock":                testLockedObject,
		"limited rights":             testLimitedObjectRights,
		"upload":                     testUpload,
		"truncated upload":           testTruncatedUpload,
		"ranges":                     testDownloadRanges,
		"failed download":            testFailedDownload,
		"stored scripts":             testStoredScripts,
		"export":                     testExport,
		"encryption and appends":     testSpecialObjects,
	})
}

func refOf(bucket, key string) objectRef { return objectRef{Name: foci.Name{Bucket: bucket, Key: key}} }

func (f *fixture) putObject(t testing.TB, o objectRef, content string) client.Result {
	t.Helper()
	res, err := f.session.Put(t.Context(), o.Name, strings.NewReader(content), int64(len(content)), client.PutOptions{})
	if err != nil {
		t.Fatal(err)
	}
	return res
}

// wantObject checks the content of an object. The content "" stands for an object that does not exist.
func (f *fixture) wantObject(t testing.TB, o objectRef, want string) {
	t.Helper()
	var got bytes.Buffer
	r, err := f.session.Get(t.Context(), o.Name, client.GetOptions{Length: -1})
	if err == nil {
		defer r.Close()
		_, err = r.WriteTo(&got)
	}
	if got.String() != want || (want == "") != (foci.KindOf(err) == foci.NotFound) {
		t.Fatalf("%q has the content %.80q, error %v; want %.80q", o.Name, got.String(), err, want)
	}
}

func (f *fixture) setUpBucket(t testing.TB, name string, s client.BucketSettings) {
	t.Helper()
	if _, err := f.session.RegisterBucket(t.Context(), name); err != nil {
		t.Fatal(err)
	}
	if err := f.client.SetBucket(t.Context(), name, s); err != nil {
		t.Fatal(err)
	}
}

// upload sends one of the two requests of an upload, and checks its outcome.
func (f *fixture) upload(t testing.TB, method, path string, body io.Reader, outcome, message string) {
	t.Helper()
	r := f.do(t, method, path, body)
	r.want(t, http.StatusOK)
	var reply uploadReply
	if err := json.Unmarshal([]byte(r.Body), &reply); err != nil || reply.Outcome != outcome || !strings.Contains(reply.Message, message) {
		t.Fatalf("%s %s: reply %s, want the outcome %s with %q", method, path, r.Body, outcome, message)
	}
}

func uploadURL(o objectRef) string {
	folder, name := splitKey(o.Key)
	return link("/buckets/upload", "bucket", o.Bucket, "prefix", folder, "name", name)
}

// targets returns the addresses in a page that follow a match of the pattern.
func (r response) targets(pattern string) (found []string) {
	for _, m := range regexp.MustCompile(pattern+`="([^"]*)"`).FindAllStringSubmatch(r.Body, -1) {
		found = append(found, html.UnescapeString(m[1]))
	}
	return found
}

// actions returns the addresses of the page's forms that post to /buckets/name.
func (r response) actions(name string) []string {
	return slices.DeleteFunc(r.targets("action"), func(to string) bool { return !strings.HasPrefix(to, "/buckets/"+name+"?") })
}

// crawl follows the links of a folder, and returns the addresses of all objects below it.
func (f *fixture) crawl(t *testing.T, folder string) (objects []string) {
	t.Helper()
	page := f.get(t, folder)
	page.want(t, http.StatusOK)
	page.wantNot(t, "<script>", "<img src=x", "\u202e")
	objects = page.targets(`class="entry name[^"]*" href`)
	for _, to := range page.targets(`(?:class="entry folder name"|rel="next") href`) {
		objects = append(objects, f.crawl(t, to)...)
	}
	return objects
}

func testAwkwardKeys(t *testing.T, _ *testCluster, f *fixture) {
	keys := []string{
		"a", "/a", "//a", "a/b", "a//b", "a/../a", "..", "../a", "./a", "a/", "a\nb", "a\r\nb", "a\rb", "a\n/b", "a b", "a+b", "a%20b", " a", "a&key=b", "a;b#c?d",
		`<script>alert(1)</script>`, `"><img src=x onerror=alert(1)>`, `x href="/y`, "gpj.\u202eexe", "日本/語", strings.Repeat("é", foci.MaxKeyLen/2),
	}
	for _, key := range keys {
		o := refOf("awkward", key)
		f.upload(t, "POST", link("/buckets/upload", "bucket", o.Bucket, "name", key), strings.NewReader("of "+key), uploadStored, "")
		f.wantObject(t, o, "of "+key)
	}
	var found []string
	for _, to := range f.crawl(t, "/buckets/browse?bucket=awkward") {
		page := f.get(t, to)
		page.want(t, http.StatusOK)
		page.wantNot(t, "<script>", "<img src=x", "\u202e")
		key := strings.TrimPrefix(f.get(t, page.targets(`id="download"[^>]* href`)[0]).Body, "of ")
		found = append(found, key)
		f.confirm(t, page.actions("delete")[0], nil).want(t, http.StatusSeeOther)
		f.wantObject(t, refOf("awkward", key), "")
	}
	slices.Sort(keys)
	if slices.Sort(found); !slices.Equal(found, keys) {
		t.Errorf("the links lead to %q, want %q", found, keys)
	}
	r := f.post(t, "/buckets/open?bucket=awkward&prefix=a%0A%2F", url.Values{"path": {"new"}, "folder": {"new"}})
	if got, want := r.Header.Get("Location"), "/buckets/browse?bucket=awkward&prefix=a%0A%2Fnew%2F"; got != want {
		t.Errorf("a new folder opens %s, want %s", got, want)
	}
}

func testBadObjectAddresses(t *testing.T, _ *testCluster, f *fixture) {
	f.putObject(t, refOf("bad", "a"), "kept")
	f.putObject(t, refOf("bad", "\ufffd"), "kept")
	for query, message := range map[string]string{
		"bucket=bad&key=%FF":           "not valid UTF-8",
		"bucket=bad&key=a%00":          "contains NUL",
		"bucket=bad":                   "key is empty",
		"bucket=bad&key=a&version=%zz": "invalid URL escape",
		"bucket=bad&key=a&version=":    "version",
		"bucket=foci.s3&key=a":         "reserved",
		"bucket=B&key=a":               "bucket",
	} {
		f.get(t, "/buckets/object?"+query).want(t, http.StatusBadRequest, message)
		f.get(t, "/buckets/download?"+query).want(t, http.StatusBadRequest, message)
		f.confirm(t, "/buckets/delete?"+query, nil).want(t, http.StatusBadRequest, message)
	}
	f.confirm(t, "/buckets/delete?bucket=bad&key=a&version=null", nil).want(t, http.StatusBadRequest)
	f.confirm(t, "/buckets/delete-version?bucket=bad&key=a", nil).want(t, http.StatusBadRequest)
	f.wantObject(t, refOf("bad", "a"), "kept")
	f.get(t, "/buckets/object?bucket=bad&key=b").want(t, http.StatusNotFound)
	f.get(t, "/buckets/browse?bucket=mistyped").want(t, http.StatusOK, "does not exist yet")
}

// putObjects puts n objects concurrently. Puts to the same key run one at a time, and the wait counts
// against their timeout, so the timeout must cover all n puts.
func (f *fixture) putObjects(t testing.TB, n int, content string, name func(i int) objectRef) {
	t.Helper()
	s := f.session.With(client.SessionOptions{Timeout: 3 * patience})
	var g errgroup.Group
	g.SetLimit(256)
	for i := range n {
		g.Go(func() error {
			_, err := s.Put(t.Context(), name(i).Name, strings.NewReader(content), int64(len(content)), client.PutOptions{})
			return err
		})
	}
	if err := g.Wait(); err != nil {
		t.Fatal(err)
	}
}

func testFolderPaging(t *testing.T, _ *testCluster, f *fixture) {
	f.setUpBucket(t, "paging", client.BucketSettings{Versioning: client.VersioningEnabled})
	const n = 2*folderPageSize + 10
	f.putObject(t, refOf("paging", "d/"), "")
	// Each of the first two pages ends with a folder.
	f.putObjects(t, n, "x", func(i int) objectRef {
		return refOf("paging", fmt.Sprintf("d/%03d%s", i, []string{"/x", ""}[i%2]))
	})
	if _, err := f.session.Remove(t.Context(), refOf("paging", "d/209").Name); err != nil {
		t.Fatal(err)
	}
	const folder = "/buckets/browse?bucket=paging&prefix=d/"
	for query, want := range map[string]int{"": n - 1, "&deleted=1": n, "10": 10} {
		found := f.crawl(t, folder+query)
		if slices.Sort(found); len(found) != want || len(slices.Compact(found)) != want {
			t.Errorf("%q lists %d objects, want %d different ones", query, len(found), want)
		}
	}
	if rows := f.get(t, folder).targets(`class="entry [^"]*" href`); len(rows) > folderPageSize {
		t.Errorf("a page has %d rows", len(rows))
	}
	f.get(t, "/buckets").want(t, http.StatusOK, "/buckets/browse?bucket=paging", "Versioned", "/buckets/settings?bucket=paging")
}

func testObjectVersions(t *testing.T, _ *testCluster, f *fixture) {
	o := refOf("versions", "a\nb")
	f.putObject(t, o, "unversioned")
	if err := f.client.SetBucket(t.Context(), o.Bucket, client.BucketSettings{Versioning: client.VersioningEnabled}); err != nil {
		t.Fatal(err)
	}
	f.putObject(t, o, "first")
	f.putObject(t, o, "second")
	restores := f.get(t, o.URL("object")).actions("restore")
	if len(restores) != 2 {
		t.Fatalf("the page offers to restore %q, want two versions", restores)
	}
	f.get(t, strings.Replace(restores[0], "restore", "object", 1)).want(t, http.StatusOK, "earlier version", "first</pre>")
	f.get(t, strings.Replace(restores[1], "restore", "download", 1)).want(t, http.StatusOK, "unversioned")
	f.post(t, restores[0], nil).want(t, http.StatusOK, "Restore this version?")
	f.wantObject(t, o, "second")
	for i, want := range []string{"first", "unversioned"} {
		f.confirm(t, restores[i], nil).want(t, http.StatusSeeOther)
		f.wantObject(t, o, want)
	}

	f.confirm(t, f.get(t, o.URL("object")).actions("delete")[0], nil).want(t, http.StatusSeeOther)
	f.wantObject(t, o, "")
	deleted := f.get(t, f.crawl(t, "/buckets/browse?bucket=versions&deleted=1")[0])
	deleted.want(t, http.StatusOK, "This object was deleted")
	f.post(t, deleted.actions("undelete")[0], nil).want(t, http.StatusSeeOther)
	f.wantObject(t, o, "unversioned")

	for i, purge := range f.get(t, o.URL("object")).actions("delete-version") {
		f.post(t, purge, nil).want(t, http.StatusOK, "permanently")
		f.wantObject(t, o, []string{"unversioned", "first", "second", "first", "unversioned"}[i])
		f.get(t, f.confirm(t, purge, nil).Header.Get("Location")).want(t, http.StatusOK, "Deleted version")
	}
	f.wantObject(t, o, "")
}

func testManyObjectVersions(t *testing.T, _ *testCluster, f *fixture) {
	f.setUpBucket(t, "history", client.BucketSettings{Versioning: client.VersioningEnabled})
	o, n := refOf("history", "d/"), folderPageSize+5
	f.putObjects(t, n, "x", func(int) objectRef { return o })
	f.putObject(t, refOf("history", "d/next"), "x")
	seen := map[string]bool{}
	for next := []string{o.URL("object")}; len(next) > 0; {
		page := f.get(t, strings.TrimSuffix(next[0], "#history"))
		for _, version := range page.actions("delete-version") {
			seen[version] = true
		}
		next = page.targets(`rel="next" href`)
	}
	if len(seen) != n {
		t.Errorf("the pages list %d versions, want %d", len(seen), n)
	}
	if found := f.crawl(t, "/buckets/browse?bucket=history&deleted=1"); len(found) != 2 {
		t.Errorf("the folder lists %q, want both objects", found)
	}
}

func testDeleteObject(t *testing.T, _ *testCluster, f *fixture) {
	o := refOf("delete", "a")
	f.putObject(t, o, "seen")
	remove := f.get(t, o.URL("object")).actions("delete")[0]
	f.post(t, remove, nil).want(t, http.StatusOK, "Delete this object?", "no versioning")
	f.wantObject(t, o, "seen")
	f.putObject(t, o, "unseen")
	f.confirm(t, remove, nil).want(t, http.StatusConflict, "has changed")
	f.wantObject(t, o, "unseen")
}

// echoSigner signs a link that repeats the request.
type echoSigner struct{}

func (echoSigner) SignLink(_ context.Context, q *wire.SignLink, _ auth.Reference, _ time.Time) (sharelink.Reply, error) {
	return sharelink.Reply{Serves: true, URL: fmt.Sprintf("%x,%s,%d", q.Name.Key, q.VersionID, q.Seconds), Warnings: []string{"a warning"}}, nil
}

func testShareObject(t *testing.T, c *testCluster, f *fixture) {
	f.setUpBucket(t, "share", client.BucketSettings{Versioning: client.VersioningEnabled})
	o := refOf("share", "a\n")
	old := objectRef{o.Name, f.putObject(t, o, "old").VersionID}
	f.putObject(t, o, "new")
	form := url.Values{"expires": {"15m"}}
	unserved := f.post(t, o.URL("share"), form)
	unserved.want(t, http.StatusOK, `class="notice bad"`, "S3")
	unserved.wantNot(t, "share-url")
	c.Nodes[0].SignLinksWith(echoSigner{})
	f.post(t, o.URL("share"), form).want(t, http.StatusOK, `value="610a,,900"`, "a warning")
	f.post(t, old.URL("share"), form).want(t, http.StatusOK, `value="610a,`+string(old.Version)+`,900"`)
	f.post(t, o.URL("share"), url.Values{"expires": {"0s"}}).want(t, http.StatusBadRequest)
}

func testLockedObject(t *testing.T, _ *testCluster, f *fixture) {
	f.setUpBucket(t, "locked", client.BucketSettings{Versioning: client.VersioningEnabled, ObjectLock: &client.BucketLock{Mode: client.Governance, Days: 1}})
	o := refOf("locked", "a")
	f.upload(t, "POST", uploadURL(o), strings.NewReader("kept"), uploadStored, "")
	page := f.get(t, o.URL("object"))
	page.want(t, http.StatusOK, string(client.Governance)+" until")
	f.confirm(t, page.actions("delete-version")[0], nil).want(t, http.StatusForbidden, "protected")
	f.wantObject(t, o, "kept")
}

func testLimitedObjectRights(t *testing.T, c *testCluster, f *fixture) {
	o, secret, inbox := refOf("readable", "a"), refOf("secret", "a"), refOf("inbox", "a")
	f.setUpBucket(t, o.Bucket, client.BucketSettings{Versioning: client.VersioningEnabled})
	old := objectRef{o.Name, f.putObject(t, o, "old").VersionID}
	f.putObject(t, o, "public")
	f.putObject(t, secret, "classified")

	limited := c.console(t, "readable=r,inbox=w")
	list := limited.get(t, "/buckets")
	list.want(t, http.StatusOK, "bucket=readable")
	list.wantNot(t, "bucket=secret", "New bucket", "not available")
	for _, path := range []string{"/buckets/browse?bucket=readable", o.URL("object")} {
		page := limited.get(t, path)
		page.want(t, http.StatusOK)
		page.wantNot(t, "upload-files", "/buckets/delete", "/buckets/restore", "does not allow")
	}
	limited.get(t, o.URL("download")).want(t, http.StatusOK, "public")
	limited.upload(t, "GET", uploadURL(o), nil, uploadFailed, "may not write")
	limited.upload(t, "POST", uploadURL(o)+"&replace=1", strings.NewReader("new"), uploadFailed, "Not stored")
	for _, action := range []string{o.URL("delete"), old.URL("restore"), old.URL("delete-version")} {
		limited.confirm(t, action, nil).want(t, http.StatusForbidden)
	}
	f.wantObject(t, o, "public")

	limited.get(t, "/buckets/browse?bucket=secret").want(t, http.StatusOK, "does not allow")
	limited.get(t, secret.URL("object")).want(t, http.StatusOK, "does not allow")
	limited.get(t, secret.URL("download")).want(t, http.StatusForbidden)

	limited.get(t, "/buckets/browse?bucket=inbox").want(t, http.StatusOK, "upload-files")
	limited.upload(t, "GET", uploadURL(inbox), nil, uploadExists, "cannot check")
	limited.upload(t, "POST", uploadURL(inbox)+"&replace=1", strings.NewReader("sent"), uploadStored, "")
	f.wantObject(t, inbox, "sent")
}
