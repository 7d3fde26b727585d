package mirror

import (
	"fmt"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/testing/testmain"
)

// TestFailbackDiscardsOnlyConfirmed covers the differences that look like a client's changes, but are not.
func TestFailbackDiscardsOnlyConfirmed(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	tests := siteTests{}
	for _, kind := range destinationKinds {
		for name, c := range map[string]struct {
			settings client.BucketSettings
			run      func(*drill)
		}{
			"lost objects":      {s3Plain, (*drill).lostCopies},
			"lost versions":     {s3Versioned, (*drill).lostCopies},
			"older content":     {s3Plain, (*drill).olderContent},
			"unsent attributes": {s3Locked, (*drill).unsentAttributes},
		} {
			tests[fmt.Sprint(kind, " ", name)] = func(t *testing.T, site *s3Site) { c.run(site.drill(t, site, kind, c.settings, 0)) }
		}
	}
	tests.run(t, newSiteWithJobs)
}

// confirming returns the options of a failback that may discard only the given findings.
func confirming(found ...Finding) FailbackOptions {
	ids := map[string]bool{}
	for _, f := range found {
		ids[f.ID] = true
	}
	return FailbackOptions{Delete: true, Overwrite: true, Parallel: 1, Confirmed: func(id string) bool { return ids[id] }}
}

// lose removes the newest copy of a key without a trace that an S3 client could see.
func (d *drill) lose(key string) {
	d.t.Helper()
	s3Must(d.t, d.to.Remove(d.t.Context(), d.to.name, key, minio.RemoveObjectOptions{VersionID: d.to.stat(key).VersionID}))
}

// lostCopies fails back from a destination that has its oldest and its newest copy, but lacks the copies between them.
func (d *drill) lostCopies() {
	for _, key := range []string{"a oldest", "deleted", "lost", "newest"} {
		d.from.put(key, "1")
	}
	d.failOver(Spec{})
	d.lose("deleted")
	d.lose("lost")
	found := d.failBack(confirming())
	d.from.want("deleted", "1")
	d.from.want("lost", "1")
	d.wantOnly(found, Review)

	d.wantFinding(d.failBack(confirming(found[0])), Review, "lost")
	d.from.want("deleted", "")
	d.from.want("lost", "1")
}

// olderContent fails back into an unversioned bucket from a destination that has lost the newest version of a key.
func (d *drill) olderContent() {
	d.to.create(true)
	d.from.put("a stable", "1")
	d.from.put("k", "old")
	d.add(Spec{})
	d.catchUp()
	d.from.put("k", "new")
	d.catchUp()
	d.pause()
	d.lose("k")
	kept := d.failBack(FailbackOptions{})
	d.from.want("k", "new")
	d.wantFinding(kept, Retained, "k")
	found := d.failBack(confirming())
	d.from.want("k", "new")
	d.wantOnly(d.failBack(confirming(found...)), Fetched)
	d.from.want("k", "old")
}

// unsentAttributes changes the tags and the lock of a version after the mirror has stopped.
func (d *drill) unsentAttributes() {
	ctx, s, name := d.t.Context(), d.src.Session, d.src.Name("k")
	until := time.Now().Add(time.Hour).Truncate(time.Second)
	retain := func() {
		until = until.Add(time.Hour)
		s3Must(d.t, s.SetRetention(ctx, name, "", client.Governance, until))
	}
	wantLock := func(until time.Time, hold bool) {
		d.t.Helper()
		lock, err := s.ObjectLock(ctx, name, "")
		if err != nil || !lock.RetainUntil.Equal(until) || lock.LegalHold != hold {
			d.t.Errorf("the lock is %+v, %v, want the date %v and the hold %t", lock, err, until, hold)
		}
	}
	d.from.put("k", "1")
	d.from.tag("k", "", "sent")
	retain()
	sent := until
	d.failOver(Spec{})
	s3Must(d.t, s.SetLegalHold(ctx, foci.Name{Bucket: d.to.name, Key: "k"}, "", false))
	s3Must(d.t, s.SetLegalHold(ctx, name, "", true))
	d.from.tag("k", "", "unsent")
	retain()

	found := d.failBack(confirming())
	wantLock(until, true)
	d.from.wantTag("k", "", "unsent")
	s3WantError(d.t, d.resume(false), "foci mirror failback") // The destination's tags may be the newer ones.

	// A confirmation does not cover a later state.
	d.from.tag("k", "", "later")
	retain()
	found = d.failBack(confirming(found...))
	wantLock(until, true)
	d.from.wantTag("k", "", "later")

	d.wantOnly(d.failBack(confirming(found...)), Updated)
	wantLock(sent, false)
	d.from.wantTag("k", "", "sent")
}
