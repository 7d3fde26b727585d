package mirror

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/sse"
	"github.com/minio/minio-go/v7/pkg/tags"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/jobs/runner"
	"github.com/foci-store/foci/internal/testing/s3fault"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// TestS3Target drives the target without a runner, against MinIO and against Foci's own gateway.
// storeTests run against each kind of store.
var storeTests = map[string]func(func(client.BucketSettings) *s3Rig){
	"histories": s3Histories, "unversioned": s3Unversioned, "attributes": s3Attributes, "large": s3Large, "locks": s3Locks,
	"adoption": s3Adoption, "encryption": s3Encryption, "requests": s3Requests, "former runner": s3FormerRunner,
	"retention extended": s3ExtendedMeanwhile, "retention renewed": s3RenewedMeanwhile, "compressed": s3Compressed,
}

func TestS3Target(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	tests := siteTests{"the source itself": func(t *testing.T, site *s3Site) {
		r := site.rig(t, site.gateway, s3Plain)
		r.to.name = r.from.name
		s3WantError(t, r.prepare(Spec{}), "is the source itself")
	}}
	for name, test := range storeTests {
		tests[name] = func(t *testing.T, site *s3Site) {
			test(func(settings client.BucketSettings) *s3Rig { return site.rig(t, site.gateway, settings) })
		}
	}
	tests.run(t, newS3Site)
}

func s3WantError(t *testing.T, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Fatalf("got the error %v, want an error with %q", err, text)
	}
}

func s3WantRefusal(t *testing.T, err error, text string) {
	t.Helper()
	if s3WantError(t, err, text); !runner.IsRefused(err) {
		t.Fatalf("the error %v does not blame the key", err)
	}
}

func s3Histories(rig func(client.BucketSettings) *s3Rig) {
	keeping, deleting := rig(s3Versioned).with(Spec{}), rig(s3Versioned).with(Spec{Delete: true})
	// A bar is a sync.
	for i, c := range []struct{ history, keeping, deleting string }{
		{"a b - c", "a b - c", "a b - c"},
		{"a | - | b | -", "a - b -", "a - b -"},
		{"a | - -", "a - -", "a - -"},
		{"- | a", "- a", "- a"},
		{"a b | !1", "a b a", "a"},
		{"a b c | !0", "a b c", "b c"},
		{"a - | !1", "a - a", "a"},
		{"a - b | !2", "a - b -", "a -"},
		{"a | !0", "a -", ""},
		{"a | +b | c", "a ab c", "ab c"},
	} {
		key := fmt.Sprintf("dir %d/ü+?%%", i)
		for r, want := range map[*s3Rig]string{keeping: c.keeping, deleting: c.deleting} {
			if r.proxied.minIO { // MinIO stores no delete marker that hides nothing.
				want = strings.TrimPrefix(strings.ReplaceAll(want, "- -", "-"), "- ")
			}
			for script := range strings.SplitSeq(c.history, "|") {
				r.sync(r.edit(key, script))
			}
			r.to.want(key, want)
			r.sync(Work{Key: key, Full: true})
			r.to.want(key, want)
		}
	}
	for _, exists := range []bool{true, true, false, true, false} {
		if exists {
			deleting.from.put("folder/", "")
		} else {
			deleting.from.remove("folder/")
		}
		deleting.sync(Work{Key: "folder/", Added: []foci.Version{deleting.currentID("folder/")}})
		if _, err := deleting.to.Stat(deleting.t.Context(), deleting.to.name, "folder/", minio.StatObjectOptions{}); (err == nil) != exists {
			deleting.t.Errorf("reading the folder returned %v", err)
		}
	}
	deleting.sync(Work{Key: "folder/", Full: true})
	deleting.wantFindings()

	// A client restores a deleted object from the destination, with its metadata.
	keeping.sync(keeping.edit("restored", "a"))
	metadata := keeping.to.stat("restored").UserMetadata
	keeping.sync(keeping.edit("restored", "-"))
	keeping.from.putWith("restored", []byte("a"), minio.PutObjectOptions{UserMetadata: metadata})
	keeping.sync(Work{Key: "restored"})
	keeping.to.want("restored", "a - a")
}

func s3Unversioned(rig func(client.BucketSettings) *s3Rig) {
	for _, c := range []struct {
		versioned, deletes bool
		changed, deleted   string
		findings           []string
	}{
		{false, false, "bc", "bc", []string{"kept k"}},
		{false, true, "bc", "", nil},
		{true, false, "a b bc", "a b bc -", []string{"kept k", "kept k", "kept k"}},
		{true, true, "bc", "", nil},
	} {
		r := rig(s3Plain)
		r.to.create(c.versioned)
		r.with(Spec{Delete: c.deletes})
		for _, script := range []string{"a", "b", "+c"} {
			r.sync(r.edit("k", script))
		}
		r.to.want("k", c.changed)
		r.wantFindings(c.findings[:max(len(c.findings)-1, 0)]...)
		r.sync(r.edit("k", "-"))
		r.to.want("k", c.deleted)
		r.wantFindings(c.findings...)
	}
}

func s3Attributes(rig func(client.BucketSettings) *s3Rig) {
	r := rig(s3Versioned).with(Spec{})
	t, ctx := r.t, r.t.Context()
	first := r.from.putWith("k", []byte("a"), minio.PutObjectOptions{
		ContentType: "text/x-a", ContentEncoding: "gzip", ContentLanguage: "de", ContentDisposition: "inline", CacheControl: "no-store",
		Expires: time.Unix(2e9, 0), UserTags: map[string]string{"team": "a b"},
		UserMetadata: map[string]string{"color": "red", "x-amz-meta-x-amz-acl": "public-read"},
	})
	updated := Work{Key: "k", Updated: []foci.Version{r.currentID("k")}}
	r.sync(Work{Key: "k"})
	want, got := r.from.stat("k").Headers, r.to.stat("k").Headers
	for name := range strings.FieldsSeq("Content-Type Content-Encoding Content-Language Content-Disposition Cache-Control Expires ETag X-Amz-Meta-Color X-Amz-Meta-X-Amz-Acl") {
		if got.Get(name) != want.Get(name) || got.Get(name) == "" {
			t.Errorf("the copy has %s: %q, want %q", name, got.Get(name), want.Get(name))
		}
	}
	r.sync(r.edit("k", "b"))
	for _, m := range []map[string]string{{"team": "c", "year": "1"}, {}} {
		set, err := tags.NewTags(m, true)
		s3Must(t, err)
		s3Must(t, r.from.Client.PutObjectTagging(ctx, r.from.name, "k", set, minio.PutObjectTaggingOptions{VersionID: first.VersionID}))
		r.wantFindings("differs k")
		r.sync(updated)
		set, err = r.to.Client.GetObjectTagging(ctx, r.to.name, "k", minio.GetObjectTaggingOptions{VersionID: r.to.versions("k")[0].VersionID})
		if s3Must(t, err); !maps.Equal(set.ToMap(), m) {
			t.Errorf("the noncurrent copy has the tags %v, want %v", set, m)
		}
	}
	r.to.want("k", "a b")
	r.wantFindings()

	_, err := r.src.Session.Put(ctx, r.src.Name("accent"), strings.NewReader("c"), 1, client.PutOptions{Meta: client.Meta([]byte(`{"tags":"a=%C3%BC"}`))})
	s3Must(t, err)
	s3WantRefusal(t, r.try(Work{Key: "accent"}), "not its tags")
	r.to.want("accent", "c")
}

func s3Large(rig func(client.BucketSettings) *s3Rig) {
	r := rig(s3Plain).with(Spec{})
	source := r.from.putWith("parts", bytes.Repeat([]byte("0123456789"), minPart/10+1), minio.PutObjectOptions{PartSize: minPart})
	r.from.put("empty", "")
	r.proxy.Inject(s3fault.Match{Ops: []s3fault.Op{s3fault.Complete}, Times: 1}, s3fault.ErrorIn200)
	r.sync(Work{Key: "parts"})
	r.sync(Work{Key: "empty"})
	if etag := r.to.stat("parts").ETag; etag != source.ETag || !strings.HasSuffix(etag, "-2") {
		r.t.Errorf("the copy has the ETag %s, want %s", etag, source.ETag)
	}
	r.wantFindings()
}

func s3Locks(rig func(client.BucketSettings) *s3Rig) {
	r := rig(s3Locked).with(Spec{Delete: true})
	t, ctx, s, name := r.t, r.t.Context(), r.src.Session, r.src.Name("k")
	until := time.Now().Add(time.Hour).Truncate(time.Second).UTC()
	want := func(mode string, until time.Time, hold string) {
		t.Helper()
		h := r.to.stat("k").Metadata
		date, _ := time.Parse(time.RFC3339, h.Get("X-Amz-Object-Lock-Retain-Until-Date"))
		if h.Get("X-Amz-Object-Lock-Mode") != mode || !date.Equal(until) || h.Get("X-Amz-Object-Lock-Legal-Hold") != hold {
			t.Errorf("the copy has the headers %v, want %s until %v with the hold %s", h, mode, until, hold)
		}
	}
	lock := client.ObjectLock{Mode: client.Governance, RetainUntil: until.Add(-time.Millisecond), LegalHold: true}
	_, err := s.Put(ctx, name, strings.NewReader("a"), 1, client.PutOptions{Lock: lock})
	s3Must(t, err)
	r.sync(Work{Key: "k"})
	want("GOVERNANCE", until, "ON")

	s3Must(t, s.SetRetention(ctx, name, "", client.Governance, until.Add(time.Hour)))
	s3Must(t, s.SetLegalHold(ctx, name, "", false))
	r.wantFindings("differs k")
	r.sync(Work{Key: "k", Updated: []foci.Version{r.currentID("k")}})
	want("GOVERNANCE", until.Add(time.Hour), "OFF")
	r.wantFindings()

	// The mirror never bypasses a lock. The locked copy stays, below a delete marker.
	_, err = s.With(client.SessionOptions{BypassGovernance: true}).DeleteVersion(ctx, name, client.VersionID(r.currentID("k").String()))
	s3Must(t, err)
	for range 2 {
		s3WantRefusal(t, r.try(Work{Key: "k", Full: true}), "delete")
		r.to.want("k", "a -")
	}

	r.edit("k", "b")
	s3WantRefusal(t, r.try(Work{Key: "k", Full: true}), "delete")
	r.to.want("k", "a - b")
	s3Must(t, s.SetRetention(ctx, name, "", client.Governance, until))
	s3WantRefusal(t, r.try(Work{Key: "k", Full: true}), "delete")
	want("GOVERNANCE", until, "")
}

func s3Adoption(rig func(client.BucketSettings) *s3Rig) {
	for _, versioned := range []bool{false, true} {
		r := rig(s3Versioned)
		t := r.t
		r.to.create(versioned)
		for _, key := range []string{"theirs", "both", "equal"} {
			r.to.put(key, "x")
		}
		s3WantError(t, r.prepare(Spec{}), "holds other data")
		r.with(Spec{Adopt: true, Delete: true})
		r.sync(Work{Key: "theirs", Full: true})
		r.sync(r.edit("equal", "x"))
		if w := r.edit("both", "a"); versioned {
			r.sync(w)
			r.to.want("both", "x a")
			r.wantFindings("foreign both", "foreign equal", "foreign theirs")
		} else {
			s3WantRefusal(t, r.try(w), "does not overwrite")
			r.wantFindings("differs both", "foreign both", "foreign theirs")
		}
		// A client rewrites a copy and keeps its metadata, including the stamp.
		r.sync(r.edit("rewritten", "a"))
		r.to.putWith("rewritten", []byte("x"), minio.PutObjectOptions{UserMetadata: r.to.stat("rewritten").UserMetadata})
		for _, key := range []string{"both", "equal", "rewritten"} {
			r.sync(r.edit(key, "!0"))
			r.sync(Work{Key: key, Full: true})
			r.to.want(key, "x")
		}
		if r.to.want("theirs", "x"); versioned {
			s3Must(t, r.to.Client.SuspendVersioning(t.Context(), r.to.name))
			s3WantError(t, r.target.Check(t.Context()), "suspended")
		}
	}
}

func s3Encryption(rig func(client.BucketSettings) *s3Rig) {
	r := rig(s3Plain).with(Spec{})
	t, ctx := r.t, r.t.Context()
	encrypted := r.src.Session.With(client.SessionOptions{Encryption: client.Encryption{Key: client.DefaultKey}})
	for key, s := range map[string]*client.Session{"secret": encrypted, "customer": r.src.Session.With(client.SessionOptions{Encryption: client.Encryption{Customer: true}})} {
		_, err := s.Put(ctx, r.src.Name(key), strings.NewReader("s"), 1, client.PutOptions{})
		s3Must(t, err)
	}
	r.from.put("appended", "a")
	_, err := encrypted.Append(ctx, r.src.Name("appended"), strings.NewReader("s"), 1)
	s3Must(t, err)
	s3WantRefusal(t, r.try(Work{Key: "secret"}), "no default encryption")
	s3WantRefusal(t, r.try(Work{Key: "appended"}), "no default encryption")
	s3WantRefusal(t, r.try(Work{Key: "customer"}), "SSE-C")
	r.target.spec.SkipEncrypted = true
	for _, key := range []string{"secret", "appended", "customer"} {
		r.sync(Work{Key: key})
	}
	if r.wantFindings("skipped appended", "skipped customer", "skipped secret"); r.writes() > 0 {
		t.Fatal("the mirror has stored encrypted content in plain text")
	}

	r.target.spec.SkipEncrypted, r.target.spec.AllowPlaintext = false, true
	r.sync(Work{Key: "appended"})
	r.to.want("appended", "as")
	s3WantRefusal(t, r.try(Work{Key: "customer"}), "SSE-C")

	r.target.spec.AllowPlaintext = false
	s3Must(t, r.to.Client.SetBucketEncryption(ctx, r.to.name, sse.NewConfigurationSSES3()))
	s3Must(t, r.target.Check(ctx))
	r.sync(Work{Key: "secret"})
	if r.to.want("secret", "s"); r.to.stat("secret").Metadata.Get("X-Amz-Server-Side-Encryption") != "AES256" {
		t.Error("the copy is not encrypted")
	}
	r.wantFindings("missing customer")
}

// s3Requests checks that the work for a new version does not depend on the number of versions.
func s3Requests(rig func(client.BucketSettings) *s3Rig) {
	r := rig(s3Versioned).with(Spec{Delete: true})
	for i := range 5 {
		w, before := r.edit("k", "a"), r.proxy.Count()
		r.target.known = copyCache{}
		if s3Must(r.t, r.try(w)); r.proxy.Count()-before != 2 {
			r.t.Errorf("version %d took %d requests, want 2", i, r.proxy.Count()-before)
		}
	}
	// A store without conditional writes gets plain writes.
	conditional := func(q *s3fault.Request) bool { return q.Header.Get("If-Match")+q.Header.Get("If-None-Match") != "" }
	rule := r.proxy.Inject(s3fault.Match{If: conditional}, s3fault.Fail(http.StatusNotImplemented, "NotImplemented"))
	r.sync(r.edit("plain", "a b"))
	if r.to.want("plain", "a b"); rule.Hits() != 1 {
		r.t.Errorf("the mirror sent %d conditional writes, want 1", rule.Hits())
	}
}

// s3FormerRunner delays a write until a second runner has written newer content, and loses a response.
func s3FormerRunner(rig func(client.BucketSettings) *s3Rig) {
	for want, settings := range map[string]client.BucketSettings{"c": s3Plain, "a b c": s3Versioned} {
		r := rig(settings).with(Spec{})
		successor, err := newS3Target(r.src, r.to.Store, r.target.spec)
		s3Must(r.t, err)
		s3Must(r.t, successor.Check(r.t.Context()))
		r.proxy.Inject(s3fault.Match{Ops: []s3fault.Op{s3fault.Put}, Times: 1}, s3fault.LoseResponse)
		r.sync(r.edit("k", "a"))
		held, release := make(chan struct{}), make(chan struct{})
		r.proxy.Inject(s3fault.Match{Ops: []s3fault.Op{s3fault.Put}, Times: 1}, s3fault.Before(func(*s3fault.Request) {
			close(held)
			<-release
		}))
		late, w := make(chan error, 1), r.edit("k", "b")
		go func() { late <- r.try(w) }()
		testwait.Receive(r.t, s3Patience, "the former runner sends its write", held)
		err = successor.Sync(r.t.Context(), r.edit("k", "c"))
		close(release)
		s3Must(r.t, errors.Join(err, <-late))
		r.to.want("k", want)
	}
}
