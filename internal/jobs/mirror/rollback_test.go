package mirror

import (
	"slices"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/remote/destination"
	"github.com/foci-store/foci/internal/remote/job"
	"github.com/foci-store/foci/internal/testing/testmain"
)

// TestRolledBackSource runs a mirror whose source, including the job's state, has returned to an earlier time.
func TestRolledBackSource(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	tests := siteTests{}
	for name, c := range map[string]struct {
		settings  client.BucketSettings
		overwrite bool
		want      string // want is the history of the changed key on both sides in the end.
	}{
		"unversioned": {s3Plain, false, "today"},
		"versioned":   {s3Versioned, false, "yesterday today"},
		"given up":    {s3Versioned, true, "yesterday"},
	} {
		tests[name] = func(t *testing.T, site *s3Site) {
			d := site.drill(t, site, destination.S3, c.settings, 0)
			d.from.put("changed", "yesterday")
			d.failOver(Spec{Delete: true})
			d.deliverLostWrites(site.rig(t, site.gateway, c.settings), "changed", "new")
			d.wantLostWritesKept()
			if !c.overwrite {
				d.wantOnly(d.failBack(FailbackOptions{}), Fetched)
				d.from.want("new", "today")
			}
			s3Must(t, d.resume(c.overwrite))
			d.await()
			d.from.want("changed", c.want)
			d.to.want("changed", c.want)
			d.remove()
		}
	}
	tests["locks"] = func(t *testing.T, site *s3Site) { site.drill(t, site, destination.Foci, s3Locked, 0).lostLocks() }
	tests["holds in a store"] = func(t *testing.T, site *s3Site) { site.rig(t, site.gateway, s3Locked).with(Spec{}).lostHold() }
	tests.run(t, newSiteWithJobs)
}

// deliverLostWrites makes the paused mirror's copies of writes that its source lacks. The source of lost takes the place of
// the source before the rollback.
func (d *drill) deliverLostWrites(lost *s3Rig, keys ...string) {
	ctx := d.t.Context()
	j, err := d.admin.jobs().Get(ctx, d.name)
	s3Must(d.t, err)
	spec, err := SpecOf(&j)
	s3Must(d.t, err)
	spec.Delete = false
	target, err := newS3Target(lost.src, d.second.gateway.store(d.t), spec)
	s3Must(d.t, err)
	s3Must(d.t, target.Check(ctx))
	for _, key := range keys {
		s3Must(d.t, target.Sync(ctx, lost.edit(key, "today")))
	}
}

// wantLostWritesKept lets the mirror compare its bucket, and pauses the mirror again.
func (d *drill) wantLostWritesKept() {
	changed := d.to.history("changed")
	s3Must(d.t, d.admin.jobs().Compare(d.t.Context(), d.name))
	s3Must(d.t, d.resume(false))
	s := d.until("the comparison ends", func(s *job.Status) bool { return !s.Arrived().IsZero() })
	d.pause()
	d.to.want("changed", changed)
	d.to.want("new", "today")
	if s.Failing != 2 {
		d.t.Fatalf("%d keys are failing, want 2", s.Failing)
	}
}

// lostLocks gives the copies stronger locks than the source remembers. The source also lifts a hold on purpose.
func (d *drill) lostLocks() {
	ctx, s, until := d.t.Context(), d.src.Session, time.Now().Add(time.Hour).Truncate(time.Second)
	copyOf := func(key string) foci.Name { return foci.Name{Bucket: d.to.name, Key: key} }
	wantLock := func(key string, until time.Time, hold bool) {
		d.t.Helper()
		lock, err := s.ObjectLock(ctx, copyOf(key), "")
		if err != nil || !lock.RetainUntil.Equal(until) || lock.LegalHold != hold {
			d.t.Fatalf("the copy of %s has the lock %+v, %v, want the date %v and the hold %t", key, lock, err, until, hold)
		}
	}
	for _, key := range []string{"held", "retained", "released"} {
		d.from.put(key, "1")
	}
	s3Must(d.t, s.SetLegalHold(ctx, d.src.Name("released"), "", true))
	d.failOver(Spec{})
	s3Must(d.t, s.SetLegalHold(ctx, d.src.Name("released"), "", false))
	s3Must(d.t, s.SetLegalHold(ctx, copyOf("held"), "", true))
	s3Must(d.t, s.SetRetention(ctx, copyOf("retained"), "", client.Governance, until))
	s3Must(d.t, d.admin.jobs().Compare(ctx, d.name))
	s3Must(d.t, d.resume(false))
	resumed := time.Now()
	d.until("the mirror has seen all keys", func(s *job.Status) bool { return s.State.CursorTime.After(resumed) && !s.Arrived().IsZero() })
	wantLock("held", time.Time{}, true)
	wantLock("retained", until, false)
	d.until("only the two keys fail", func(s *job.Status) bool { return s.Failing == 2 && s.Pending == 0 })
	wantLock("released", time.Time{}, false)

	_, err := d.admin.Resync(ctx, d.name, true)
	s3Must(d.t, err)
	d.await()
	wantLock("held", time.Time{}, false)
	wantLock("retained", time.Time{}, false)
	d.remove()
}

// lostHold gives a copy a hold that the source has lost, so the source remembers only the release of an earlier hold.
func (r *s3Rig) lostHold() {
	t, ctx, s, name := r.t, r.t.Context(), r.src.Session, r.src.Name("k")
	wantHolds := func(want ...bool) {
		t.Helper()
		var got []bool
		for _, v := range r.to.versions("k") {
			info, err := r.to.Stat(ctx, r.to.name, "k", minio.StatObjectOptions{VersionID: v.VersionID})
			s3Must(t, err)
			got = append(got, info.Metadata.Get("X-Amz-Object-Lock-Legal-Hold") == "ON")
		}
		if !slices.Equal(got, want) {
			t.Fatalf("the copies have the holds %v, want %v", got, want)
		}
	}
	r.from.put("k", "old")
	old := r.currentID("k")
	s3Must(t, s.SetLegalHold(ctx, name, "", true))
	r.from.put("k", "new")
	r.sync(Work{Key: "k", Full: true})
	s3Must(t, s.SetLegalHold(ctx, name, exactID(old), false))
	s3Must(t, s.SetLegalHold(ctx, name, "", true))
	r.src.downtimes = []job.Downtime{{From: time.Now(), To: time.Now()}}

	err := r.try(Work{Key: "k", Full: true})
	wantHolds(true, true) // The refusal does not delay the hold of the other version.
	s3WantRefusal(t, err, "stronger lock")

	r.sync(Work{Key: "k", Full: true, Relocked: []foci.Version{old}})
	wantHolds(false, true)
}
