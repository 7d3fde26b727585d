package mirror

import (
	"encoding/json"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/foci-store/foci/internal/backup"
	"github.com/foci-store/foci/internal/backup/repo"
	"github.com/foci-store/foci/internal/jobs/runner"
	"github.com/foci-store/foci/internal/remote/destination"
	"github.com/foci-store/foci/internal/remote/job"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testmain"
)

func TestRestrictedMirrors(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	tests := siteTests{}
	for _, kind := range destinationKinds {
		tests[string(kind)] = func(t *testing.T, site *s3Site) { site.drill(t, site, kind, s3Plain, 0).staysWithinPrefix() }
		tests[string(kind)+" with versions"] = func(t *testing.T, site *s3Site) {
			site.drill(t, site, kind, s3Versioned, 0).keepsVersionsWithinPrefix()
		}
	}
	tests.run(t, newSiteWithJobs)
}

func (d *drill) set(change func(*Spec)) job.Job {
	d.t.Helper()
	j, err := d.admin.Change(d.t.Context(), d.name, func(s *Spec, _ *time.Duration) { change(s) })
	s3Must(d.t, err)
	return j
}

// staysWithinPrefix follows a mirror through its first copy, the feed, a failback and a change of its prefix.
func (d *drill) staysWithinPrefix() {
	ctx := d.t.Context()
	d.to.create(false)
	d.to.put("theirs", "1") // Other data outside the prefix needs no adoption.
	for _, key := range []string{"a/kept", "a/gone", "b/old", "theirs"} {
		d.from.put(key, "2")
	}
	d.from.put("a/large", strings.Repeat("x", 3*MinBandwidth))
	began := time.Now()
	d.add(Spec{Prefix: "a/", Delete: true, BytesPerSecond: MinBandwidth})
	d.catchUp()
	if arrived := d.to.stat("a/large").LastModified; d.kind == destinationKinds[0] && arrived.Before(began.Add(time.Second)) {
		d.t.Errorf("three seconds of content arrived after %v", arrived.Sub(began))
	}
	d.from.remove("a/gone")
	d.from.remove("theirs")
	d.from.put("b/new", "3")
	d.catchUp()
	d.pause()
	for key, want := range map[string]string{"a/kept": "2", "a/gone": "", "b/old": "", "b/new": "", "theirs": "1"} {
		d.to.want(key, want)
	}
	_, err := d.admin.Verify(ctx, d.name, true, func(found Difference) { d.t.Errorf("verify found %+v", found) })
	s3Must(d.t, err)

	d.to.put("a/later", "4")
	d.to.put("b/old", "5")
	d.wantOnly(d.failBack(FailbackOptions{Delete: true, Overwrite: true}), Fetched)
	for key, want := range map[string]string{"a/later": "4", "b/old": "2", "b/new": "3", "theirs": ""} {
		d.from.want(key, want)
	}
	d.to.remove("b/old")

	if j := d.set(func(s *Spec) { s.BytesPerSecond = 0 }); !j.CompareAsked.IsZero() || !j.Failback.Complete {
		d.t.Errorf("a new bandwidth has changed more than the bandwidth: %+v", j)
	}
	if j := d.set(func(s *Spec) { s.Prefix = "b/" }); j.Failback.Complete || job.StatusOf(j, job.State{}, time.Now()).Prefix != "b/" {
		d.t.Errorf("the job does not reflect its new prefix: %+v", j)
	}
	d.from.remove("a/kept")
	s3Must(d.t, d.resume(false))
	d.wantComplete()
	for key, want := range map[string]string{"a/kept": "2", "b/old": "2", "b/new": "3", "theirs": "1"} {
		d.to.want(key, want)
	}
}

// keepsVersionsWithinPrefix fails back a versioned bucket, and then removes the prefix.
func (d *drill) keepsVersionsWithinPrefix() {
	for _, key := range []string{"a/k", "b/k"} {
		d.from.put(key, "1")
		d.from.put(key, "2")
	}
	d.failOver(Spec{Prefix: "a/", Delete: true})
	d.to.want("a/k", "1 2")
	d.to.want("b/k", "")
	d.to.put("a/k", "3")
	d.to.put("theirs", "4")
	d.wantOnly(d.failBack(FailbackOptions{Delete: true}), Fetched)

	// The mirror's position says nothing about the additional keys, so they do not count as deleted at the destination.
	d.set(func(s *Spec) { s.Prefix = "" })
	d.wantFinding(d.failBack(FailbackOptions{Delete: true, DryRun: true}), Unsent, "b/k")
	d.from.want("theirs", "")
	d.wantOnly(d.failBack(FailbackOptions{Delete: true}), Fetched, Unsent)
	s3Must(d.t, d.resume(false))
	d.wantComplete()
	for key, want := range map[string]string{"a/k": "1 2 3", "b/k": "1 2", "theirs": "4"} {
		d.from.want(key, want)
		d.to.want(key, want)
	}
}

// TestWiderPrefixAfterRestore restores a backup in which the mirror had a narrower prefix than at the end.
func TestWiderPrefixAfterRestore(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		ctx, dir := t.Context(), t.TempDir()
		lost, restored := newS3SiteOf(t, 1, nil), newS3SiteOf(t, 1, nil)
		lost.runJobs(t)
		d := lost.drill(t, newS3SiteOf(t, 1, nil), destination.S3, s3Plain, 0)
		d.from.put("a/k", "old")
		d.from.put("b/k", "old")
		d.add(Spec{Prefix: "a/", Delete: true})
		_, err := backup.SaveTo(ctx, lost.client, repo.Directory(dir), backup.Plan{}, backup.Options{})
		s3Must(t, err)
		d.set(func(s *Spec) { s.Prefix = "" })
		d.from.put("b/k", "new")
		d.from.put("b/later", "new")
		d.wantComplete()
		d.pause()

		saved, err := backup.OpenRepository(ctx, repo.Directory(dir), "")
		s3Must(t, err)
		_, err = backup.RestoreFrom(ctx, restored.client, saved, backup.Options{})
		s3Must(t, err)
		s3Must(t, Admin{Client: restored.client}.jobs().EndTrial(ctx))
		restored.runJobs(t)
		d.src, d.from.Store = NewSource(restored.client, d.from.name), restored.gateway.store(t)
		d.admin = Admin{restored.client, destination.OnNode(d.src.Session, nil)}
		d.wantOnly(d.failBack(FailbackOptions{}))
		d.set(func(s *Spec) { s.Prefix = "" })
		s3WantError(t, d.resume(false), "the destination has changes")
		d.set(func(s *Spec) { s.Prefix = "a/" })
		s3Must(t, d.resume(false))
		_, err = d.admin.Change(ctx, d.name, func(s *Spec, _ *time.Duration) { s.Prefix = "" })
		d.catchUp()
		d.to.want("b/k", "new")
		d.to.want("b/later", "new")
		s3WantError(t, err, "--adopt")
		d.set(func(s *Spec) { s.Prefix = "a/k" })

		// The error's remedy keeps the copies.
		d.remove()
		d.add(Spec{Adopt: true, Delete: true})
		d.until("the newer copy makes its key fail", func(s *job.Status) bool { return s.Failing > 0 })
		d.pause()
		d.wantOnly(d.failBack(FailbackOptions{Overwrite: true}), Fetched)
		d.from.want("b/k", "new")
		d.from.want("b/later", "new")
	})
}

func TestRetriesOutsideThePrefixAreSkipped(t *testing.T) {
	w := &worker{connection: &connection{spec: Spec{Prefix: "a/"}}}
	if err := w.Apply(t.Context(), &runner.Work{Key: "b/failed", Full: true}); err != runner.ErrSkipped {
		t.Errorf("Apply returned %v", err)
	}
}

// TestEarlierReleasesRefuseRestrictions relies on the fact that release 0.5.0 refuses settings without the field "id".
func TestEarlierReleasesRefuseRestrictions(t *testing.T) {
	for _, spec := range []Spec{{}, {Prefix: "a/"}, {BytesPerSecond: MinBandwidth}} {
		spec.ID, spec.Bucket = "01", "copy"
		text, err := spec.encode()
		s3Must(t, err)
		var old struct{ ID string }
		s3Must(t, json.Unmarshal(text, &old))
		if read, err := SpecOf(&job.Job{Kind: job.Mirror, Spec: text}); err != nil || read != spec || (old.ID == "") != spec.restricted() {
			t.Errorf("%s was read as %+v, %v", text, read, err)
		}
	}
	s3WantError(t, Admin{}.CheckRestrictions(&Spec{Prefix: "a/"}, true), "file system")
	s3WantError(t, Admin{}.CheckRestrictions(&Spec{BytesPerSecond: 1}, false), "too low")
}

func TestBandwidthReportsProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began, reports := time.Now(), 0
		s3Must(t, newBandwidth(MinBandwidth).pay(t.Context(), 100*MinBandwidth, func() { reports++ }))
		if took := time.Since(began).Round(time.Second); took != 100*time.Second || reports < 100 {
			t.Errorf("the copy took %v, with %d reports", took, reports)
		}
	})
}
