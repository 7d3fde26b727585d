package mirror

import (
	"bytes"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/tags"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/objmeta"
	"github.com/foci-store/foci/internal/jobs/runner"
	"github.com/foci-store/foci/internal/testing/s3fault"
	"github.com/foci-store/foci/internal/testing/testmain"
)

func TestTagChanges(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	rig := func(t *testing.T, site *s3Site, versioned bool) *s3Rig {
		r := site.rig(t, site.gateway, s3Plain)
		r.to.create(versioned)
		return r
	}
	tests := siteTests{
		"an old version": func(t *testing.T, site *s3Site) {
			tagsOfOldVersion(site.rig(t, site.gateway, s3Versioned).with(Spec{}))
		},
	}
	for _, versioned := range []bool{false, true} {
		for _, deletes := range []bool{false, true} {
			name := fmt.Sprintf("versioned=%t delete=%t", versioned, deletes)
			tests["S3 "+name] = func(t *testing.T, site *s3Site) {
				r := rig(t, site, versioned).with(Spec{Delete: deletes})
				tagsOfUnversioned(r, r.target)
			}
			tests["Foci "+name] = func(t *testing.T, site *s3Site) { tagsAtFoci(rig(t, site, versioned), deletes) }
		}
	}
	tests["a multipart copy"] = func(t *testing.T, site *s3Site) { tagsOfMultipart(site.rig(t, site.gateway, s3Plain).with(Spec{})) }
	tests["a large version"] = func(t *testing.T, site *s3Site) { tagsOfLargeVersion(rig(t, site, true)) }
	tests["Foci with object lock"] = func(t *testing.T, site *s3Site) {
		r := site.rig(t, site.gateway, s3Plain)
		err := r.to.Client.MakeBucket(t.Context(), r.to.name, minio.MakeBucketOptions{ObjectLocking: true})
		s3Must(t, err)
		tagsAtFoci(r, false)
	}
	tests.run(t, newS3Site)
}

func (b s3Bucket) tag(key, version, value string) {
	b.t.Helper()
	set, err := tags.NewTags(map[string]string{"step": value}, true)
	s3Must(b.t, err)
	s3Must(b.t, b.Client.PutObjectTagging(b.ctx, b.name, key, set, minio.PutObjectTaggingOptions{VersionID: version}))
}

func (b s3Bucket) wantTag(key, version, value string) {
	b.t.Helper()
	set, err := b.Client.GetObjectTagging(b.ctx, b.name, key, minio.GetObjectTaggingOptions{VersionID: version})
	s3Must(b.t, err)
	if got := set.ToMap()["step"]; got != value {
		b.t.Errorf("%s/%s has the tag %q, want %q", b.name, key, got, value)
	}
}

func tagsOfOldVersion(r *s3Rig) {
	t, ctx := r.t, r.t.Context()
	r.sync(r.edit("k", "a b"))
	old, copied := r.from.versions("k")[0].VersionID, r.to.versions("k")[0].VersionID
	feed, err := r.src.Session.Changes(ctx, r.from.name, client.ChangeOptions{})
	s3Must(t, err)
	r.from.tag("k", old, "1")
	work := &runner.Work{Key: "k"}
	for now, batch := time.Now(), (client.ChangeBatch{}); batch.Through.Before(now); {
		batch, err = feed.Next(ctx)
		s3Must(t, err)
		work.Changes = append(work.Changes, batch.Changes...)
	}
	r.sync(workOf(work))
	r.to.wantTag("k", copied, "1")

	// A node of release 0.5.0 reports the new tags as a new version.
	r.from.tag("k", old, "2")
	r.sync(workOf(&runner.Work{Key: "k", Changes: []client.Change{{Key: "k", Kind: client.ChangePut, VersionID: client.VersionID(old)}}}))
	r.to.wantTag("k", copied, "2")
	r.to.want("k", "a b")
}

func tagsAtFoci(r *s3Rig, deletes bool) {
	tagsOfUnversioned(r, newFociTarget(r.src, r.client, Spec{ID: r.to.name, Bucket: r.to.name, Delete: deletes}))
}

// contentReads counts the reads of the content of the key k, by their purpose.
type contentReads struct {
	runner.Progress
	copying, comparing atomic.Int64
}

func (c *contentReads) Report(activity string) {
	switch activity {
	case "copying k":
		c.copying.Add(1)
	case "comparing k":
		c.comparing.Add(1)
	}
}

// tagsOfUnversioned changes the tags of an unversioned object, and then replaces its content in ways that look like new tags.
func tagsOfUnversioned(r *s3Rig, target Target) {
	t, ctx, reads := r.t, r.t.Context(), new(contentReads)
	r.src.Progress = reads
	sync := func(w Work) {
		t.Helper()
		s3Must(t, target.Sync(ctx, w))
	}
	r.from.put("k", "one")
	sync(Work{Key: "k"})
	if reads.copying.Swap(0) == 0 {
		t.Error("the first copy was not reported")
	}
	for i, w := range []Work{{Key: "k"}, {Key: "k"}, {Key: "k", Full: true}} {
		r.from.tag("k", "", "skipped")
		r.from.tag("k", "", fmt.Sprint(i))
		sync(w)
		r.to.wantTag("k", "", fmt.Sprint(i))
	}
	reads.comparing.Store(0)
	sync(Work{Key: "k", Full: true})
	if reads.copying.Load() > 0 {
		t.Error("new tags caused an upload")
	}
	if reads.comparing.Load() > 0 {
		t.Error("a comparison has read content that the ledger vouches for")
	}
	r.to.want("k", "one")
	found, err := target.Verify(ctx, "k", true)
	if err != nil || len(found) > 0 {
		t.Errorf("verify found %+v: %v", found, err)
	}

	// replace stores content of the same size with the attributes of the present content.
	replace := func(content string, meta func(*client.Info) []byte) {
		t.Helper()
		info, err := r.src.Session.Stat(ctx, r.src.Name("k"))
		s3Must(t, err)
		_, err = r.src.Session.Put(ctx, info.Name, strings.NewReader(content), 3, client.PutOptions{Meta: client.Meta(meta(&info)), IfVersion: info.Version})
		s3Must(t, err)
		r.from.tag("k", "", content)
		sync(Work{Key: "k"})
		copied, err := r.src.Session.Get(ctx, foci.Name{Bucket: r.to.name, Key: "k"}, client.GetOptions{})
		s3Must(t, err)
		defer copied.Close()
		var got strings.Builder
		if _, err := copied.WriteTo(&got); err != nil || got.String() != content {
			t.Errorf("the copy has the content %q, want %s: %v", got.String(), content, err)
		}
	}
	replace("two", func(info *client.Info) []byte { return info.Meta })
	replace("six", func(info *client.Info) []byte { // The marker is valid, and only the content shows that it is wrong.
		meta, err := objmeta.Decode(info.Meta).EncodeRewrite(ctx, r.src.Session, info)
		s3Must(t, err)
		return meta
	})
}

// The ETag of a multipart copy confirms its content without a download.
func tagsOfMultipart(r *s3Rig) {
	r.from.putWith("k", make([]byte, minPart+1), minio.PutObjectOptions{PartSize: minPart})
	s3Must(r.t, r.try(Work{Key: "k"}))
	r.from.tag("k", "", "1")
	s3Must(r.t, r.try(Work{Key: "k"}))
	r.to.wantTag("k", "", "1")
	if uploads, downloads := r.proxy.Count(s3fault.Complete), r.proxy.Count(s3fault.Get); uploads != 1 || downloads != 0 {
		r.t.Errorf("got %d uploads and %d downloads, want 1 and 0", uploads, downloads)
	}
}

// The ledger has the sum of a large version, so that new tags cause no download.
func tagsOfLargeVersion(r *s3Rig) {
	t, ctx, content := r.t, r.t.Context(), strings.Repeat("x", minSummed)
	spec := Spec{ID: r.to.name, Bucket: r.to.name}
	target := newFociTarget(r.src, r.client, spec)
	r.from.put("k", content)
	s3Must(t, target.Sync(ctx, Work{Key: "k"}))
	record, err := ledger{r.src.Session, spec.ID}.read(ctx, "k", r.currentID("k"))
	if err != nil || len(record.entries) != 1 || !bytes.Equal(record.entries[0].Sum, sumOf([]byte(content))) {
		t.Errorf("the ledger has %+v, want the content's sum: %v", record, err)
	}
	r.from.tag("k", "", "1")
	s3Must(t, target.Sync(ctx, Work{Key: "k"}))
	r.to.wantTag("k", "", "1")
	if n := len(r.to.versions("k")); n != 1 {
		t.Errorf("the destination has %d versions, want 1", n)
	}
}

// A failback must not replace new tags that the mirror has not sent by the older tags of the copy.
func TestFailbackKeepsUnsentTags(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	tests := siteTests{}
	for _, kind := range destinationKinds {
		tests[fmt.Sprint(kind)] = func(t *testing.T, site *s3Site) {
			d := site.drill(t, site, kind, s3Plain, 0)
			d.to.create(true)
			d.from.put("k", "one")
			d.add(Spec{})
			d.catchUp()
			d.pause()
			d.from.tag("k", "", "unsent")
			d.wantOnly(d.failBack(FailbackOptions{}), Unsent)
			d.from.wantTag("k", "", "unsent")
			d.remove()
		}
	}
	tests.run(t, newSiteWithJobs)
}
