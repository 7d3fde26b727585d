package console

import (
	"archive/zip"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/foci-store/foci/client"
)

func testSelection(t *testing.T, _ *testCluster, f *fixture) {
	const n = folderPageSize + 5
	f.putObjects(t, n, "x", func(i int) objectRef { return refOf("selecting", fmt.Sprintf("top/many/%03d", i)) })
	odd, kept := refOf("selecting", "top/../a\nb"), refOf("selecting", "top/many2")
	f.putObject(t, odd, "odd")
	f.putObject(t, kept, "kept")
	const query = "?bucket=selecting&prefix=top/"
	form := url.Values{"folder": {"top/many/"}, "key": {url.QueryEscape(odd.Key), "top/many/000"}}
	body := f.post(t, "/buckets/archive"+query, form).Body
	archive, err := zip.NewReader(strings.NewReader(body), int64(len(body)))
	if err != nil || len(archive.File) != n+1 {
		t.Fatalf("%v: %.200q", err, body)
	}
	if content, err := fs.ReadFile(archive, ".._/a_b"); string(content) != "odd" {
		t.Errorf("%q, %v", content, err)
	}
	f.post(t, "/buckets/archive"+query, url.Values{"key": {"top/missing"}}).want(t, http.StatusNotFound, "would lack")
	f.send(t, "POST", f.url("/buckets/archive"+query), nil).want(t, http.StatusForbidden)
	for _, bad := range []url.Values{nil, {"key": {"elsewhere"}}, {"folder": {"top/many"}}, {"folder": {""}}, {"key": {"%"}}} {
		f.confirm(t, "/buckets/delete-selection"+query, bad).want(t, http.StatusBadRequest)
	}
	f.post(t, "/buckets/delete-selection"+query, form).want(t, http.StatusOK, "Delete 106 objects?", "cannot undo")
	f.wantObject(t, odd, "odd")
	f.confirm(t, "/buckets/delete-selection"+query, form).want(t, http.StatusSeeOther)
	if page, err := f.session.ListPage(t.Context(), "selecting", client.ListOptions{}); len(page.Items) != 1 || page.Items[0].Key != kept.Key {
		t.Errorf("the bucket has %v, error %v", page.Items, err)
	}
}

func testTagsAndHolds(t *testing.T, _ *testCluster, f *fixture) {
	plain, held := refOf("tagging", "a"), refOf("holding", "dir/a")
	f.setUpBucket(t, held.Bucket, client.BucketSettings{Versioning: client.VersioningEnabled, ObjectLock: &client.BucketLock{}})
	f.putObject(t, plain, "content")
	version := objectRef{held.Name, f.putObject(t, held, "content").VersionID}
	for _, o := range []objectRef{plain, held} {
		shown := f.get(t, o.URL("object")).targets(`name="shown" value`)[0]
		form := url.Values{"tag-name": {"color", ""}, "tag-value": {"purple", ""}, "was": {""}, "shown": {shown}}
		f.post(t, o.URL("tags"), form).want(t, http.StatusSeeOther)
		f.post(t, o.URL("tags"), form).want(t, http.StatusConflict)
		f.post(t, o.URL("tags"), url.Values{"tag-name": {"<"}, "tag-value": {""}}).want(t, http.StatusBadRequest)
		f.get(t, o.URL("object")).want(t, http.StatusOK, "purple")
		f.post(t, o.URL("tags"), nil).want(t, http.StatusSeeOther)
		f.get(t, o.URL("object")).wantNot(t, "purple")
		f.wantObject(t, o, "content")
	}
	f.post(t, held.URL("hold"), url.Values{"hold": {"on"}}).want(t, http.StatusSeeOther)
	f.confirm(t, "/buckets/delete-selection?bucket=holding", url.Values{"folder": {"dir/"}}).want(t, http.StatusSeeOther)
	f.get(t, version.URL("download")).want(t, http.StatusOK, "content")
	f.confirm(t, version.URL("delete-version"), nil).want(t, http.StatusForbidden)
	f.confirm(t, version.URL("hold"), url.Values{"hold": {"off"}}).want(t, http.StatusSeeOther)
	f.confirm(t, version.URL("delete-version"), nil).want(t, http.StatusSeeOther)
}

func TestEntryNamesDifferOnMacOS(t *testing.T) {
	entries := []archiveEntry{{key: "\u00e9"}, {key: "e\u0301"}}
	nameEntries(entries, "")
	if want := "e\u0301 (2)"; entries[1].name != want {
		t.Errorf("the second name is %q, want %q", entries[1].name, want)
	}
}

// FuzzEntryNames takes keys that are separated by commas.
func FuzzEntryNames(f *testing.F) {
	for _, keys := range []string{"a,a/b,A,a (2)", "../x,/x,./x,a//b,..", `c:\x,c__x,nul.txt,x.,x `, "\xff,\xfe,d/", "\u00e9,e\u0301"} {
		f.Add(keys)
	}
	f.Fuzz(func(t *testing.T, keys string) {
		var entries []archiveEntry
		for key := range strings.SplitSeq(keys, ",") {
			entries = append(entries, archiveEntry{key: key})
		}
		nameEntries(entries, "")
		for i, e := range entries {
			conflicts := func(other archiveEntry) bool {
				a, b := foldName(e.name)+"/", foldName(other.name)+"/"
				return strings.HasPrefix(a, b) || strings.HasPrefix(b, a)
			}
			if !fs.ValidPath(e.name) || strings.ContainsAny(e.name, `\:`) || deviceName.MatchString(path.Base(e.name)) || slices.ContainsFunc(entries[:i], conflicts) {
				t.Fatalf("unsafe name %q in %+v", e.name, entries)
			}
		}
	})
}

func TestTransferEndsWithThePermission(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &recheckedReader{r: strings.NewReader("ab"), check: func() error { return fs.ErrPermission }, checked: time.Now()}
		if _, err := r.Read(make([]byte, 1)); err != nil {
			t.Fatal(err)
		}
		time.Sleep(recheckInterval)
		if rest, err := io.ReadAll(r); len(rest) > 0 || !errors.Is(err, fs.ErrPermission) {
			t.Errorf("read %q, error %v", rest, err)
		}
	})
}
