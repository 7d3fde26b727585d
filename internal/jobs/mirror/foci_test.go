package mirror

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/buckets/objmeta"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/jobs/runner"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testcluster"
)

// fociRig is a bucket of the same name in two clusters, with a mirror between them.
type fociRig struct {
	*testing.T
	from, to *client.Session
	bucket   string
	spec     Spec
	// during, if not nil, runs once while content is being copied.
	during func()
}

func (r *fociRig) must(err error) {
	r.Helper()
	if err != nil {
		r.Fatal(err)
	}
}

func (r *fociRig) cluster(count int, hasKeys bool) *client.Session {
	nodes := startS3Cluster(r.T, count, func(_ int, c *node.Config) {
		if !hasKeys {
			c.MasterKeys = nil
		}
	})
	c, err := client.Dial(r.Context(), client.Config{Remotes: nodes.Addrs, Network: nodes.Network, Logger: testcluster.Logger()})
	r.must(err)
	r.Cleanup(func() { _ = c.Close() })
	return peer.With(c.Session(client.SessionOptions{BypassGovernance: true}), peer.Options{CustomerSealed: true})
}

func TestFociTarget(t *testing.T) {
	t.Parallel()
	versioned := client.BucketSettings{Versioning: client.VersioningEnabled}
	for name, c := range map[string]struct {
		source client.BucketSettings
		run    func(*fociRig)
	}{
		"history":     {versioned, (*fociRig).history},
		"deletions":   {versioned, (*fociRig).deletions},
		"adoption":    {versioned, (*fociRig).adoption},
		"loop":        {versioned, (*fociRig).loop},
		"plain-loop":  {client.BucketSettings{}, (*fociRig).loop},
		"unversioned": {client.BucketSettings{}, (*fociRig).unversioned},
		"archive":     {client.BucketSettings{}, (*fociRig).archive},
		"encrypted":   {versioned, (*fociRig).encrypted},
		"keyless":     {versioned, (*fociRig).keyless},
		"locks":       {client.BucketSettings{Versioning: client.VersioningEnabled, ObjectLock: &client.BucketLock{}}, (*fociRig).locks},
		"stale-lock":  {client.BucketSettings{Versioning: client.VersioningEnabled, ObjectLock: &client.BucketLock{}}, (*fociRig).staleLock},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			bubble.Test(t, func(t *testing.T) {
				r := &fociRig{T: t, bucket: name, spec: Spec{ID: "id-" + name, Bucket: name}}
				r.from, r.to = r.cluster(1, true), r.cluster(3, name != "keyless")
				_, err := r.from.RegisterBucket(t.Context(), name)
				if r.must(err); c.source.Versioning != client.VersioningOff {
					r.must(r.from.Client().SetBucket(t.Context(), name, c.source))
				}
				_, err = r.target().Prepare(t.Context())
				r.must(err)
				c.run(r)
			})
		})
	}
}

// fociProgress calls a function at the first report.
type fociProgress struct {
	runner.Progress
	report func()
}

func (p fociProgress) Report(string) { p.report() }

func (r *fociRig) target() Target {
	src := NewSource(r.from.Client(), r.bucket)
	if r.during != nil {
		var once wait.Once
		during := r.during
		src.Progress, r.during = fociProgress{report: func() { once.Do(during) }}, nil
	}
	return newFociTarget(src, r.to.Client(), r.spec)
}

func (r *fociRig) name() foci.Name { return foci.Name{Bucket: r.bucket, Key: "key"} }

func (r *fociRig) putWith(s *client.Session, text string, o client.PutOptions) client.VersionID {
	r.Helper()
	defer tick()
	res, err := s.Put(r.Context(), r.name(), strings.NewReader(text), int64(len(text)), o)
	r.must(err)
	return res.VersionID
}

func (r *fociRig) put(text string) client.VersionID {
	return r.putWith(r.from, text, client.PutOptions{})
}

// remove adds a delete marker, or deletes the given version.
func (r *fociRig) remove(ids ...client.VersionID) (marker client.VersionID) {
	r.Helper()
	defer tick()
	for _, id := range ids {
		_, err := r.from.DeleteVersion(r.Context(), r.name(), id)
		r.must(err)
	}
	if len(ids) == 0 {
		res, err := r.from.Delete(r.Context(), r.name(), client.Condition{})
		r.must(err)
		marker = res.VersionID
	}
	return marker
}

func (r *fociRig) try() error { return r.target().Sync(r.Context(), Work{Key: "key", Full: true}) }

// sync syncs the key, and checks that a second sync writes nothing.
func (r *fociRig) sync() {
	r.Helper()
	r.must(r.try())
	records := func() string {
		page, err := r.to.ListPage(r.Context(), r.bucket, client.ListOptions{Removed: true})
		r.must(err)
		var newest foci.Version // The other fields of an item depend on which replicas have responded.
		for _, item := range page.Items {
			newest = item.Version
		}
		return fmt.Sprint(newest, r.versions(r.to))
	}
	before := records()
	if r.must(r.try()); records() != before {
		r.Fatalf("a repeated sync changed %s to %s", before, records())
	}
}

func (r *fociRig) versions(s *client.Session) (all []client.ObjectVersion) {
	for v, err := range s.Versions(r.Context(), r.name()) {
		r.must(err)
		all = append(all, v)
	}
	return all
}

// want checks the contents of the destination's versions, newest first, and the kinds of differences.
func (r *fociRig) want(contents string, kinds ...DifferenceKind) {
	r.Helper()
	var got []string
	for _, v := range r.versions(r.to) {
		text := []byte("-")
		if !v.DeleteMarker {
			o, err := r.to.Get(r.Context(), r.name(), client.GetOptions{VersionID: v.ID})
			r.must(err)
			text, err = io.ReadAll(o)
			r.must(errors.Join(err, o.Close()))
		}
		got = append(got, string(bytes.TrimRight(text, " ")))
	}
	found, err := r.target().Verify(r.Context(), "key", true)
	r.must(err)
	if strings.Join(got, " ") != contents || !slices.EqualFunc(found, kinds, func(d Difference, k DifferenceKind) bool { return d.Kind == k }) {
		r.Fatalf("the destination has %q with the differences %+v, want %q with %q", got, found, contents, kinds)
	}
}

func (r *fociRig) wantEqual() {
	r.Helper()
	if got, want := fmt.Sprint(r.versions(r.to)), fmt.Sprint(r.versions(r.from)); got != want {
		r.Fatalf("the destination lists %s, want %s", got, want)
	}
}

func (r *fociRig) wantRefusal(text string) {
	r.Helper()
	if err := r.try(); !runner.IsRefused(err) || !strings.Contains(err.Error(), text) {
		r.Fatalf("got %v, want a refusal with %q", err, text)
	}
}

func (r *fociRig) history() {
	a := r.put("a")
	r.remove()
	r.put("b" + strings.Repeat(" ", foci.MaxPayload))
	r.want("", Missing, Missing, Missing)
	r.sync()
	r.want("b - a")
	c := r.put("c")
	r.sync()
	_, err := r.from.Append(r.Context(), r.name(), strings.NewReader("+"), 1)
	r.must(err)
	_, err = r.from.SetMeta(r.Context(), r.name(), a, func([]byte) ([]byte, error) { return []byte("tags"), nil })
	r.must(err)
	r.want("c b - a", Differs, Differs)
	r.must(r.from.Client().SetBucket(r.Context(), r.bucket, client.BucketSettings{Versioning: client.VersioningSuspended}))
	r.put("null")
	var updated []foci.Version
	for _, id := range []client.VersionID{a, c} {
		v, err := foci.ParseVersion(string(id))
		r.must(err)
		updated = append(updated, v)
	}
	r.must(r.target().Sync(r.Context(), Work{Key: "key", Updated: updated}))
	r.want("null c+ b - a")
	r.wantEqual()
	r.spec.Delete = true
	r.put("next")
	r.sync()
	r.wantEqual()
}

func (r *fociRig) deletions() {
	a, b, marker := r.put("a"), r.put("b"), r.remove()
	r.sync()
	r.remove(marker)
	r.sync()
	r.want("b a")
	r.remove(b)
	r.want("b a", Kept, Differs)
	r.sync()
	r.want("a b a", Kept)
	r.remove(a)
	r.sync()
	r.want("- a b a", Kept, Kept)
	c := r.put("c")
	r.spec.Delete = true
	r.sync()
	r.wantEqual()
	r.remove(c)
	r.sync()
	r.want("")
	r.put("d")
	r.sync()
	r.wantEqual()
}

func (r *fociRig) adoption() {
	r.putWith(r.to, "theirs", client.PutOptions{})
	if _, err := r.target().Prepare(r.Context()); !isKind(foci.Conflict, err) {
		r.Errorf("a destination with data: got %v", err)
	}
	if _, err := newFociTarget(NewSource(r.from.Client(), r.bucket), r.from.Client(), r.spec).Prepare(r.Context()); !isKind(foci.Invalid, err) {
		r.Errorf("the source as the destination: got %v", err)
	}
	r.spec.Adopt, r.spec.Delete = true, true
	r.sync()
	r.want("theirs", Foreign)
	a := r.put("a")
	r.sync()
	r.putWith(r.to, "failover", client.PutOptions{})
	r.want("failover a theirs", Foreign, Foreign, Differs)
	r.remove(a)
	r.sync()
	r.want("failover theirs", Foreign, Foreign)
	b := r.put("b")
	r.sync()
	_, err := r.to.DeleteVersion(r.Context(), r.name(), b)
	r.must(err)
	r.put("c")
	r.wantRefusal("permanently deleted")
	r.want("c failover theirs", Missing, Foreign, Foreign)
}

// loop checks that two mirrors in opposite directions come to rest, and that neither deletes a new write.
func (r *fociRig) loop() {
	r.spec.Delete = true
	back := &fociRig{T: r.T, from: r.to, to: r.from, bucket: r.bucket, spec: r.spec}
	r.putWith(r.from, "a", client.PutOptions{Meta: client.Meta([]byte(`{"content_type":"text/plain"}`))})
	for range 2 {
		back.sync()
		r.sync()
	}
	r.want("a")
	back.want("a")
	r.must(RemoveLedger(r.Context(), r.from, r.spec))
	r.remove(r.versions(r.from)[0].ID)
	r.sync()
	r.want("a", Foreign)
}

func (r *fociRig) unversioned() {
	r.putWith(r.from, "a", client.PutOptions{Meta: client.Meta([]byte(`{"tags":"x=1"}`))})
	r.sync()
	r.want("a")
	copied, err := r.to.Stat(r.Context(), r.name())
	if r.must(err); objmeta.Of(&copied).Created(&copied).UnixNano() != r.versions(r.from)[0].Written.Time {
		r.Errorf("the copy has lost its time: %s", copied.Meta)
	}
	r.put("stale")
	r.during = func() { // A new runner takes over while the former one is sending.
		r.putWith(r.from, "b", client.PutOptions{Meta: client.Meta([]byte("opaque"))})
		r.must(r.try())
	}
	r.sync()
	r.want("b")
	l := ledger{r.from, r.spec.ID}
	record, err := l.read(r.Context(), "key", foci.Version{})
	r.must(err)
	record.entries[0].Written = foci.Version{} // The runner stopped right after its put.
	r.must(l.write(r.Context(), record, client.Encryption{}, record.entries...))
	r.remove()
	r.sync()
	r.want("b", Kept)
	r.spec.Delete = true
	r.sync()
	r.want("")
	r.putWith(r.to, "theirs", client.PutOptions{})
	r.sync()
	r.put("ours")
	r.wantRefusal("did not write")
	r.want("theirs", Differs)
}

// archive mirrors an unversioned bucket to a bucket that gets versioning later.
func (r *fociRig) archive() {
	r.put("a")
	r.sync()
	r.must(r.to.Client().SetBucket(r.Context(), r.bucket, client.BucketSettings{Versioning: client.VersioningEnabled}))
	r.put("b")
	r.must(r.target().Sync(r.Context(), Work{Key: "key"}))
	r.remove()
	r.sync()
	r.want("- b a", Kept, Kept)
	r.put("c")
	r.spec.Delete = true
	r.must(r.target().Sync(r.Context(), Work{Key: "key"}))
	r.want("c")
}

func (r *fociRig) encrypted() {
	for _, e := range []client.Encryption{{Key: testcluster.NamedKey}, {Customer: true}, {}} {
		r.putWith(r.from, "x"+strings.Repeat(" ", foci.MaxPayload), client.PutOptions{Encryption: e})
	}
	r.sync()
	r.want("x x x")
	r.wantEqual()
}

func (r *fociRig) keyless() {
	r.putWith(r.from, "secret", client.PutOptions{Encryption: client.Encryption{Key: client.DefaultKey}})
	r.put("public")
	r.wantRefusal("no master key")
	r.want("public", Missing)
	r.spec.SkipEncrypted = true
	r.sync()
	r.want("public", Skipped)
	r.spec.AllowPlaintext = true
	r.sync()
	r.want("public secret")
}

func (r *fociRig) locks() {
	until := time.Now().Add(time.Hour)
	a := r.putWith(r.from, "a", client.PutOptions{Lock: client.ObjectLock{Mode: client.Governance, RetainUntil: until, LegalHold: true}})
	r.sync()
	r.want("a")
	if _, err := r.to.DeleteVersion(r.Context(), r.name(), a); !errors.Is(err, foci.ErrLocked) {
		r.Errorf("deleting a locked copy: got %v", err)
	}
	r.must(r.from.SetLegalHold(r.Context(), r.name(), a, false))
	r.must(r.from.SetRetention(r.Context(), r.name(), a, client.Governance, until.Add(-time.Minute)))
	r.want("a", Differs)
	r.sync()
	r.want("a")
	r.remove(a)
	r.spec.Delete = true
	r.sync()
	r.want("- a", Kept) // The mirror does not bypass a retention to delete.
	r.putWith(r.from, "b", client.PutOptions{Lock: client.ObjectLock{Mode: client.Compliance, RetainUntil: until}})
	r.sync()
	r.want("b - a", Kept)
	r.putWith(r.from, "c", client.PutOptions{Lock: client.ObjectLock{LegalHold: true}})
	c := r.versions(r.from)[0] // A former runner has stored this version, and has stopped before it set the lock.
	_, err := r.to.PutVersion(r.Context(), r.name(), strings.NewReader("c"), 1, client.PutVersionOptions{ID: c.Cursor, Written: c.Written})
	r.must(err)
	r.want("c b - a", Differs, Kept)
	r.must(r.target().Sync(r.Context(), Work{Key: "key", Added: []foci.Version{c.Cursor}}))
	r.want("c b - a", Kept)
}

func FuzzFociMetadata(f *testing.F) {
	f.Add([]byte(`{"content_type":"text/plain","written":5}`))
	f.Add([]byte(`{"own":1}`))
	f.Fuzz(func(t *testing.T, meta []byte) {
		timed := withTime(&client.Info{Meta: meta, Written: foci.Version{Time: 7}}, foci.Name{Bucket: "b", Key: "k"})
		if !bytes.Equal(withoutTime(timed), withoutTime(meta)) || !json.Valid(meta) && !bytes.Equal(timed, meta) {
			t.Errorf("the metadata %q became %q", meta, timed)
		}
	})
}
