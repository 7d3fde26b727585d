package console

import (
	"context"
	"html"
	"maps"
	"net/http"
	"net/url"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/bucketadmin"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/filesys/volume"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testcluster"
	"github.com/foci-store/foci/internal/testing/testwait"
)

const bucketMarkup = `"><script>alert(1)</script>`

// bucketTest has two administrators, who use different clients, and a reader.
type bucketTest struct {
	cluster              *testCluster
	admin, other, reader *fixture
}

func withThreeConsoles(test func(bucketTest, *testing.T)) consoleTest {
	return func(t *testing.T, c *testCluster, admin *fixture) {
		test(bucketTest{c, admin, c.console(t, "*=rw,admin"), c.console(t, "*=r")}, t)
	}
}

func TestBucketAdmin(t *testing.T) {
	t.Parallel()
	bubble.Run(t, "create with manual groups", func(t *testing.T) {
		bucketTest{admin: newManualCluster(t, 1).console(t, "*=rw,admin")}.create(t)
	})
	runOnConsoles(t, 1, map[string]consoleTest{
		"invalid settings":   withThreeConsoles(bucketTest.invalidSettings),
		"concurrent changes": withThreeConsoles(bucketTest.concurrentChanges),
		"confirmations":      withThreeConsoles(bucketTest.confirmations),
		"lifecycle":          withThreeConsoles(bucketTest.lifecycle),
		"remove":             withThreeConsoles(bucketTest.remove),
		"read-only":          withThreeConsoles(bucketTest.readOnly),
		"file systems":       withThreeConsoles(bucketTest.fileSystems),
	})
}

// bucketValues returns a copy of base with the given pairs of name and value.
func bucketValues(base url.Values, pairs ...string) url.Values {
	v := url.Values{}
	maps.Copy(v, base)
	for i := 0; i < len(pairs); i += 2 {
		v.Set(pairs[i], pairs[i+1])
	}
	return v
}

func bucketCapture(t *testing.T, r response, pattern string) string {
	t.Helper()
	m := regexp.MustCompile(pattern).FindStringSubmatch(r.Body)
	if m == nil {
		t.Fatalf("the response does not match %s:\n%s", pattern, r.Body)
	}
	return html.UnescapeString(m[1])
}

// untouchedForm returns the fields that the settings page sends if the user changes nothing.
func untouchedForm(t *testing.T, r response) url.Values {
	t.Helper()
	was := bucketCapture(t, r, `name="was" value="([^"]*)"`)
	v, err := url.ParseQuery(was)
	if err != nil {
		t.Fatal(err)
	}
	return bucketValues(v, "was", was)
}

// add creates a bucket, and returns the path of its settings page.
func (b bucketTest) add(t *testing.T, name string, s client.BucketSettings) string {
	t.Helper()
	if err := b.other.client.CreateBucket(t.Context(), name, client.BucketOptions{}); err != nil {
		t.Fatal(err)
	}
	if s != (client.BucketSettings{}) {
		b.set(t, name, s)
	}
	return "/buckets/settings?bucket=" + name
}

func (b bucketTest) set(t *testing.T, name string, s client.BucketSettings) {
	t.Helper()
	if err := b.other.client.SetBucket(t.Context(), name, s); err != nil {
		t.Fatal(err)
	}
}

func (b bucketTest) put(t *testing.T, name foci.Name, content string) {
	t.Helper()
	if _, err := b.other.session.Put(t.Context(), name, strings.NewReader(content), int64(len(content)), client.PutOptions{}); err != nil {
		t.Fatal(err)
	}
}

// has checks a bucket's settings in the client of the console that changes them.
func (b bucketTest) has(t *testing.T, want client.Bucket) {
	t.Helper()
	got := b.admin.client.Bucket(want.Name)
	got.Groups, want.Automatic = nil, peer.Of(b.admin.client).Layout().IsAutomatic()
	if !reflect.DeepEqual(got, want) {
		t.Fatalf("got %+v with quota %+v and lock %+v, want %+v", got, got.Quota, got.ObjectLock, want)
	}
}

func (b bucketTest) create(t *testing.T) {
	const path = "/buckets/new"
	b.admin.get(t, path).want(t, http.StatusOK, `name="group" value="1" checked`, `<option value="`+testcluster.NamedKey)
	form := bucketValues(nil, "bucket", "vault", "group", "1", "unit", "d")
	for cause, pairs := range map[string][]string{
		"only a-z": {"bucket", bucketMarkup}, "group 9": {"group", "9"}, "want a duration": {"age", "soon"}, "want 0 to": {"versions", "99999999"},
		"needs object lock": {"mode", "compliance", "period", "3"}, "needs a retention mode": {"lock", "on", "period", "3"}, "absent": {"encryption", "absent"},
	} {
		r := b.admin.confirm(t, path, bucketValues(bucketValues(form, "typed", "vault"), pairs...))
		r.want(t, http.StatusOK, `role="alert">`, cause)
		r.wantNot(t, bucketMarkup, `id="confirm"`)
	}
	form = bucketValues(form, "lock", "on", "mode", "compliance", "period", "2", "unit", "y", "encryption", "default", "versions", "3")
	asked := b.admin.post(t, path, form)
	asked.want(t, http.StatusOK, "permanently", "for 2 years", "lose that key", "3 earlier versions")
	b.admin.get(t, bucketCapture(t, asked, `href="([^"]*)" data-cancel`)).want(t, http.StatusOK, `value="vault"`, `value="compliance" selected`)
	b.admin.confirm(t, path, form).want(t, http.StatusOK, `id="confirm"`)
	if b.admin.client.HasBucket("vault") {
		t.Fatal("the bucket was created without its typed name")
	}
	b.admin.confirm(t, path, bucketValues(form, "typed", "vault")).want(t, http.StatusSeeOther)
	b.has(t, client.Bucket{
		Name: "vault", Retention: &client.Retention{Versions: 3, Age: bucketadmin.DefaultAge}, Versioning: client.VersioningEnabled,
		Encryption: client.Encryption{Key: "default"}, ObjectLock: &client.BucketLock{Mode: client.Compliance, Years: 2},
	})
	plain := bucketValues(nil, "bucket", "plain", "group", "1")
	b.admin.post(t, path, plain).want(t, http.StatusSeeOther)
	b.admin.post(t, path, plain).want(t, http.StatusOK, "exists", `value="plain"`)
}

func (b bucketTest) invalidSettings(t *testing.T) {
	lock := &client.BucketLock{Mode: client.Governance, Days: 1}
	path := b.add(t, "strict", client.BucketSettings{Versioning: client.VersioningEnabled, ObjectLock: lock})
	form := bucketValues(untouchedForm(t, b.admin.get(t, path)), "quota-objects", "777", "typed", "strict")
	for cause, pairs := range map[string][]string{
		"want a number of bytes": {"quota-bytes", bucketMarkup}, "1 000": {"quota-bytes", "1 000"}, "versioning cannot be turned off": {"versioning", ""},
		"object lock needs versioning": {"versioning", "suspended"}, "lock cannot be turned off": {"lock", ""}, "at most 36500d": {"period", "36501"},
		"absent": {"encryption", "absent"},
	} {
		r := b.admin.confirm(t, path, bucketValues(form, pairs...))
		r.want(t, http.StatusOK, "Nothing was changed", cause, `value="777"`)
		r.wantNot(t, bucketMarkup)
	}
	b.admin.confirm(t, path, bucketValues(form, "was", "")).want(t, http.StatusOK, "make your change again")
	b.has(t, client.Bucket{Name: "strict", Versioning: client.VersioningEnabled, ObjectLock: lock})
	b.admin.get(t, "/buckets/settings?bucket=missing").want(t, http.StatusNotFound, "no such bucket")
}

func (b bucketTest) concurrentChanges(t *testing.T) {
	path := b.add(t, "shared", client.BucketSettings{Quota: &client.Quota{Bytes: 1<<30 + 1}})
	form := untouchedForm(t, b.admin.get(t, path))
	key := client.Encryption{Key: testcluster.NamedKey}
	b.set(t, "shared", client.BucketSettings{Versioning: client.VersioningEnabled, Encryption: &key})
	b.admin.post(t, path, bucketValues(form, "quota-objects", "5")).want(t, http.StatusSeeOther)
	want := client.Bucket{Name: "shared", Versioning: client.VersioningEnabled, Encryption: key, Quota: &client.Quota{Bytes: 1<<30 + 1, Objects: 5}}
	b.has(t, want)

	form = untouchedForm(t, b.admin.get(t, path))
	b.set(t, "shared", client.BucketSettings{Quota: &client.Quota{Bytes: 3 << 30, Objects: 6}})
	refused := b.admin.post(t, path, bucketValues(form, "quota-bytes", "2 GiB"))
	refused.want(t, http.StatusOK, "someone else changed the size limit", "3 GiB", `value="2 GiB"`, `value="6"`)
	want.Quota = &client.Quota{Bytes: 3 << 30, Objects: 6}
	b.has(t, want)
	b.admin.post(t, path, bucketValues(untouchedForm(t, refused), "quota-bytes", "2 GiB")).want(t, http.StatusSeeOther)
	want.Quota.Bytes = 2 << 30
	b.has(t, want)
}

func (b bucketTest) confirmations(t *testing.T) {
	path := b.add(t, "careful", client.BucketSettings{})
	b.put(t, foci.Name{Bucket: "careful", Key: "a"}, "content")
	for _, step := range [][]string{
		{"already reached", "quota-bytes", "1"},
		{"never turned off", "versioning", "enabled"},
		{"replace each other permanently", "versioning", "suspended"},
		{"lose that key", "encryption", "default"},
		{"without encryption", "encryption", ""},
		{"For 7 days", "lock", "on", "mode", "governance", "period", "7"},
		{"replaces the default retention governance:7d", "period", "1"},
		{"deleted at any time", "mode", ""},
	} {
		form := untouchedForm(t, b.admin.get(t, path))
		before := b.admin.client.Bucket("careful")
		before.Groups, form = nil, bucketValues(form, step[1:]...)
		asked := b.admin.post(t, path, form)
		asked.want(t, http.StatusOK, `id="confirm"`, step[0])
		b.has(t, before)
		if strings.Contains(asked.Body, `id="typed"`) {
			form.Set("typed", "careful")
		}
		b.admin.confirm(t, path, form).want(t, http.StatusSeeOther)
	}
	b.has(t, client.Bucket{Name: "careful", Versioning: client.VersioningEnabled, Quota: &client.Quota{Bytes: 1}, ObjectLock: new(client.BucketLock)})
}

func (b bucketTest) lifecycle(t *testing.T) {
	const page, add, remove = "/buckets/lifecycle?bucket=logs", "/buckets/lifecycle/add?bucket=logs", "/buckets/lifecycle/remove?bucket=logs"
	const version = `name="version" value="([^"]*)"`
	b.put(t, foci.Name{Bucket: "logs", Key: "old/" + bucketMarkup}, "12345")
	b.admin.get(t, page).want(t, http.StatusOK, "No lifecycle rules")
	for cause, pairs := range map[string][]string{"does nothing": nil, "at least 1 day": {"expire", "0", "abort", "1"}, "whole number": {"expire", "x"}} {
		b.admin.confirm(t, add, bucketValues(bucketValues(nil, "prefix", "old/"), pairs...)).want(t, http.StatusOK, cause, `value="old/"`)
	}
	rule := bucketValues(nil, "id", bucketMarkup, "prefix", "old/", "expire", "3")
	b.admin.post(t, add, rule).want(t, http.StatusOK, `id="confirm"`, "Permanently deletes objects 3 days", "Nothing in the bucket is due")
	stale, err := bucketadmin.ReadLifecycle(t.Context(), b.other.session, "logs")
	if err != nil || len(stale.Rules) != 0 {
		t.Fatalf("before the confirmation: %+v, %v", stale, err)
	}
	b.admin.confirm(t, add, rule).want(t, http.StatusSeeOther)
	if _, err := b.other.session.Stat(t.Context(), reserved.Name(reserved.Marker, "logs")); err != nil {
		t.Errorf("the rules could outlive their bucket: %v", err)
	}
	if err := stale.Add(&bucketadmin.Rule{AbortDays: 1}); err != nil {
		t.Fatal(err)
	}
	if err := stale.Save(t.Context(), b.other.session); foci.KindOf(err) != foci.PreconditionFailed {
		t.Fatalf("saving outdated rules: %v", err)
	}
	b.admin.get(t, page+"&days=").want(t, http.StatusOK, "would delete nothing")
	shown := b.admin.get(t, page+"&days=5")
	shown.want(t, http.StatusOK, "1 item", "5 B", "Delete the object")
	shown.wantNot(t, bucketMarkup)

	b.other.confirm(t, add, bucketValues(nil, "id", "second", "abort", "1")).want(t, http.StatusSeeOther)
	shown = b.admin.confirm(t, remove, bucketValues(nil, "rule", "1", "version", bucketCapture(t, shown, version)))
	shown.want(t, http.StatusOK, "someone else changed the lifecycle rules", "Remove rule 2")
	for _, left := range []string{"second", "No lifecycle rules"} {
		b.admin.confirm(t, remove, bucketValues(nil, "rule", "1", "version", bucketCapture(t, shown, version))).want(t, http.StatusSeeOther)
		shown = b.admin.get(t, page)
		shown.want(t, http.StatusOK, left)
		shown.wantNot(t, "old/")
	}
}

func (b bucketTest) remove(t *testing.T) {
	const path = "/buckets/remove?bucket=doomed"
	b.add(t, "doomed", client.BucketSettings{})
	object, typed := foci.Name{Bucket: "doomed", Key: bucketMarkup}, bucketValues(nil, "typed", "doomed")
	b.put(t, object, "x")
	refused := b.admin.post(t, path, nil)
	refused.want(t, http.StatusOK, "remove its objects first")
	refused.wantNot(t, bucketMarkup, `id="confirm"`)
	if _, err := b.other.session.Remove(t.Context(), object); err != nil {
		t.Fatal(err)
	}
	b.admin.confirm(t, path, nil).want(t, http.StatusOK, `id="confirm"`, "uploads are aborted")
	b.admin.confirm(t, path, typed).want(t, http.StatusSeeOther)
	b.admin.confirm(t, path, typed).want(t, http.StatusNotFound)
}

func (b bucketTest) readOnly(t *testing.T) {
	path := b.add(t, "shown", client.BucketSettings{Quota: &client.Quota{Objects: 42}, Encryption: &client.Encryption{Key: "default"}})
	page := b.reader.get(t, path)
	page.want(t, http.StatusOK, "Read-only", "<fieldset disabled>", `value="42"`, `value="default" selected`)
	page.wantNot(t, "Save settings", "Remove bucket")
	b.reader.get(t, "/buckets/new").want(t, http.StatusOK, "<fieldset disabled>")
	b.reader.get(t, "/buckets/lifecycle?bucket=shown").want(t, http.StatusOK, "Only administrators")
	for _, action := range []string{"new", "settings", "remove", "lifecycle/add", "lifecycle/remove"} {
		b.reader.post(t, "/buckets/"+action+"?bucket=shown", nil).want(t, http.StatusForbidden, "admin right")
	}
}

func (b bucketTest) fileSystems(t *testing.T) {
	c := b.cluster
	b.reader.await(t, "/filesystems", "No file systems")
	for _, name := range []string{"home", "private"} {
		if err := volume.Create(t.Context(), b.other.client, name, volume.CreateOptions{Quota: &client.Quota{Bytes: 1 << 30}}); err != nil {
			t.Fatal(err)
		}
	}
	v, err := volume.Open(t.Context(), b.other.client, "home", volume.Options{Path: "/mnt/" + bucketMarkup})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = v.Close(context.Background()) }()
	b.reader.await(t, "/filesystems", `id="fs-private"`, "of 1 GiB", "Active</span>", "/mnt/&#34;&gt;&lt;script&gt;").wantNot(t, bucketMarkup)
	c.console(t, "home=r").await(t, "/filesystems", `id="fs-home"`).wantNot(t, "private")

	const path = "/buckets/settings?bucket=home"
	page := b.admin.get(t, path)
	page.wantNot(t, `name="versioning"`, `name="lock"`, "Remove bucket")
	b.admin.post(t, path, bucketValues(untouchedForm(t, page), "quota-bytes", "2GiB")).want(t, http.StatusSeeOther)
	b.has(t, client.Bucket{Name: "home", FileSystem: true, Quota: &client.Quota{Bytes: 2 << 30}})
	b.admin.confirm(t, "/buckets/lifecycle/add?bucket=home", bucketValues(nil, "expire", "1")).want(t, http.StatusBadRequest, "holds a file system")

	// Tabs that render between two polls get the very same reading, so more tabs cause no more requests.
	testwait.Until(t, patience, "ten tabs that share one poll", func() error {
		polls := map[*fileSystemCard]bool{}
		for range 10 {
			data, err := b.reader.site.router.fragments["filesystem-list"](t.Context(), nil)
			if err != nil {
				return err
			}
			polls[data.(reading[[]*fileSystemCard]).Value[0]] = true
		}
		if len(polls) > 1 {
			return invalidf("ten tabs saw %d polls", len(polls))
		}
		return nil
	})
}

// FuzzBucketForm checks that a form never enables object lock unasked, and that an untouched form changes nothing.
func FuzzBucketForm(f *testing.F) {
	f.Add("was=unit%3Dd&mode=compliance&period=3&unit=y&quota-bytes=1+GiB&group=1&expire=3", int64(1<<53+1))
	f.Fuzz(func(t *testing.T, query string, limit int64) {
		b := &client.Bucket{Quota: &client.Quota{Bytes: limit, Objects: limit}}
		sent, _ := url.ParseQuery(query)
		form := mergeBucketForm(sent, b)
		if s := form.change(b); s.ObjectLock != nil && sent.Get("lock") != "on" {
			t.Errorf("%q enables object lock", query)
		}
		newBucketForm(sent).placement(false)
		newBucketForm(sent).rule()
		form = mergeBucketForm(bucketValues(bucketFields(b), "was", bucketFields(b).Encode()), b)
		if s := form.change(b); s != (client.BucketSettings{}) || len(form.Errors) > 0 {
			t.Errorf("an untouched form gives %+v, %v", s, form.Errors)
		}
	})
}
