package mirror

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/tags"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/jobs/runner"
	"github.com/foci-store/foci/internal/testing/s3fault"
)

func TestTagChanges(t *testing.T) {
	t.Parallel()
	site := newS3Site(t, nil)
	tests := map[string]func(*testing.T){
		"an old version": func(t *testing.T) { tagsOfOldVersion(site.rig(t, site.gateway, s3Versioned).with(Spec{})) },
	}
	for _, versioned := range []bool{false, true} {
		for _, deletes := range []bool{false, true} {
			rig := func(t *testing.T) *s3Rig {
				r := site.rig(t, site.gateway, s3Plain)
				site.layout.Lock()
				defer site.layout.Unlock()
				r.to.create(versioned)
				return r
			}
			name := fmt.Sprintf("versioned=%t delete=%t", versioned, deletes)
			tests["S3 "+name] = func(t *testing.T) {
				r := rig(t).with(Spec{Delete: deletes})
				tagsOfUnversioned(r, r.target, func() int { return r.proxy.Count(s3fault.Put) })
			}
			tests["Foci "+name] = func(t *testing.T) { tagsAtFoci(rig(t), deletes) }
		}
	}
	tests["Foci with object lock"] = func(t *testing.T) {
		r := site.rig(t, site.gateway, s3Plain)
		site.layout.Lock()
		err := r.to.Client.MakeBucket(t.Context(), r.to.name, minio.MakeBucketOptions{ObjectLocking: true})
		site.layout.Unlock()
		s3Must(t, err)
		tagsAtFoci(r, false)
	}
	s3Together(t, tests)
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
	var reads atomic.Int64 // Only a read of the source's content reports progress.
	r.src.Progress = fociProgress{report: func() { reads.Add(1) }}
	target := newFociTarget(r.src, r.client, Spec{ID: r.to.name, Bucket: r.to.name, Delete: deletes})
	tagsOfUnversioned(r, target, func() int { return int(reads.Load()) })
}

// tagsOfUnversioned changes the tags of an unversioned object. The result of uploads changes with each upload.
func tagsOfUnversioned(r *s3Rig, target Target, uploads func() int) {
	t, ctx := r.t, r.t.Context()
	sync := func(w Work) {
		t.Helper()
		s3Must(t, target.Sync(ctx, w))
	}
	r.from.put("k", "one")
	sync(Work{Key: "k"})
	before := uploads()
	for i, w := range []Work{{Key: "k"}, {Key: "k"}, {Key: "k", Full: true}} {
		r.from.tag("k", "", "skipped")
		r.from.tag("k", "", fmt.Sprint(i))
		sync(w)
		r.to.wantTag("k", "", fmt.Sprint(i))
	}
	if uploads() != before {
		t.Error("new tags caused an upload")
	}
	r.to.want("k", "one")
	found, err := target.Verify(ctx, "k", true)
	if err != nil || len(found) > 0 {
		t.Errorf("verify found %+v: %v", found, err)
	}

	// A program replaces the content, and keeps its size and all its metadata.
	info, err := r.src.Session.Stat(ctx, r.src.Name("k"))
	s3Must(t, err)
	_, err = r.src.Session.Put(ctx, info.Name, strings.NewReader("two"), 3, client.PutOptions{Meta: client.Meta(info.Meta), IfVersion: info.Version})
	s3Must(t, err)
	r.from.tag("k", "", "last")
	sync(Work{Key: "k"})
	copied, err := r.src.Session.Get(ctx, foci.Name{Bucket: r.to.name, Key: "k"}, client.GetOptions{})
	s3Must(t, err)
	defer copied.Close()
	var content strings.Builder
	if _, err := copied.WriteTo(&content); err != nil || content.String() != "two" {
		t.Errorf("the copy has the content %q, want two: %v", content.String(), err)
	}
}
