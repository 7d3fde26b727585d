package mirror

import (
	"encoding/json"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/foci-store/foci/internal/jobs/runner"
	"github.com/foci-store/foci/internal/remote/job"
)

func TestRestrictedMirrors(t *testing.T) {
	t.Parallel()
	site := newS3SiteOf(t, 1, nil)
	site.runJobs(t)
	tests := map[string]func(*testing.T){}
	for _, kind := range destinationKinds {
		tests[string(kind)] = func(t *testing.T) { site.drill(t, site, kind, s3Plain, 0).staysWithinPrefix() }
	}
	s3Together(t, tests)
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
