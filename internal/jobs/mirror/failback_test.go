package mirror

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/backup"
	"github.com/foci-store/foci/internal/backup/repo"
	"github.com/foci-store/foci/internal/jobs/importer"
	"github.com/foci-store/foci/internal/remote/destination"
	"github.com/foci-store/foci/internal/remote/job"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testmain"
)

// TestFailoverAndFailback follows the procedure of the guide with generated changes.
func TestFailoverAndFailback(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	for seed := range testmain.Size[uint64](1, 20) {
		tests := siteTests{}
		for _, kind := range destinationKinds {
			for name, c := range map[string]struct {
				settings         client.BucketSettings
				deletes, archive bool // archive gives an unversioned source a versioned destination.
			}{
				"unversioned": {s3Plain, true, false},
				"versioned":   {s3Versioned, true, false},
				"locked":      {s3Locked, false, false},
				"archive":     {s3Plain, false, true},
			} {
				tests[fmt.Sprint(kind, " ", name, " ", seed)] = func(t *testing.T, site *s3Site) {
					d := site.drill(t, site, kind, c.settings, seed)
					if c.archive {
						d.to.create(true)
					}
					d.fill(d.from, "stable")
					d.add(Spec{Delete: c.deletes})
					d.failBackToSurvivor(c.settings != s3Plain, c.deletes)
					d.failBackToNewBucket(c.settings != s3Plain || c.archive)
				}
			}
		}
		tests.run(t, newSiteWithJobs)
	}
}

func (d *drill) failBackToSurvivor(history, deletes bool) {
	d.change(d.second, d.from, testmain.Size(4, 8), deletes)
	d.catchUp()
	s3WantError(d.t, d.admin.Failback(d.t.Context(), d.name, &FailbackOptions{}), "not paused")
	d.pause()
	d.from.put("unsent", "x")
	d.fetchAll(2, history, FailbackOptions{Delete: true})
	d.from.want("unsent", "x")
	d.continueMirror(history)
	d.to.want("unsent", "x")
}

// failBackToNewBucket stands for a new cluster, which has neither the bucket nor the mirror.
func (d *drill) failBackToNewBucket(history bool) {
	d.remove()
	d.from.name += "-new"
	d.name = d.from.name
	o := FailbackOptions{Destination: d.destination, Bucket: d.to.name, Delete: true}
	d.wantOnly(d.failBack(o), Fetched)
	d.fetchAll(testmain.Size(1, 2), history, o)
	d.continueMirror(history)
	d.remove()
}

// fetchAll repeats the failback while the applications use the destination, and checks that a further run changes nothing.
func (d *drill) fetchAll(runs int, history bool, o FailbackOptions) {
	d.t.Helper()
	for range runs {
		d.change(d.second, d.to, testmain.Size(8, 12), true)
		want := d.picture(d.to, history)
		d.wantOnly(d.failBack(o), Fetched, Updated, Removed, Unsent)
		d.wantPicture("the source", d.from, history, want)
	}
	d.wantOnly(d.failBack(o), Unsent)
}

// continueMirror checks that the resumed mirror doubles nothing, and that it may change every key again.
func (d *drill) continueMirror(history bool) {
	d.t.Helper()
	want := d.picture(d.to, history)
	s3Must(d.t, d.resume(false))
	d.catchUp()
	d.wantPicture("the destination", d.to, history, want)
	d.change(d.second, d.from, testmain.Size(4, 8), true)
	d.fill(d.from)
	d.wantComplete()
	d.wantPicture("the destination", d.to, false, d.picture(d.from, false))
}

// awaitAll waits until all changes so far have arrived. The mirrors wait for the same moment, so that their waits overlap.
func awaitAll(drills []*drill) {
	now := time.Now()
	for _, d := range drills {
		d.until("all changes arrive", func(s *job.Status) bool { return s.Through.After(now) })
	}
}

// TestResumeAfterRestore restores a cluster whose mirrors have delivered changes after the backup.
func TestResumeAfterRestore(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		lost, second, restored, dir := newS3SiteOf(t, 1, nil), newS3SiteOf(t, 1, nil), newS3SiteOf(t, 1, nil), t.TempDir()
		lost.runJobs(t)
		var drills []*drill
		for _, kind := range destinationKinds {
			for _, settings := range []client.BucketSettings{s3Plain, s3Versioned} {
				d := lost.drill(t, second, kind, settings, 1)
				d.fill(d.from, "stable", "deleted")
				d.add(Spec{Delete: true})
				drills = append(drills, d)
			}
		}
		each := func(do func(*drill)) {
			for _, d := range drills {
				do(d)
			}
		}
		awaitAll(drills)
		_, err := backup.SaveTo(t.Context(), lost.client, repo.Directory(dir), backup.Plan{}, backup.Options{})
		s3Must(t, err)
		each(func(d *drill) {
			d.change(lost, d.from, 12, true)
			d.from.put("a", "today")
			d.from.remove("deleted")
		})
		awaitAll(drills)
		each(func(d *drill) { s3Must(t, d.admin.jobs().Pause(t.Context(), d.name)) })
		each((*drill).pause)

		saved, err := backup.OpenRepository(t.Context(), repo.Directory(dir), "")
		s3Must(t, err)
		_, err = backup.RestoreFrom(t.Context(), restored.client, saved, backup.Options{})
		s3Must(t, err)
		s3Must(t, Admin{Client: restored.client}.jobs().EndTrial(t.Context()))
		restored.runJobs(t)
		pictures := map[*drill]string{}
		each(func(d *drill) {
			pictures[d] = d.picture(d.from, d.src.Settings().Versioning != client.VersioningOff)
			d.src, d.from.Store = NewSource(restored.client, d.from.name), restored.gateway.store(t)
			d.admin = Admin{restored.client, destination.OnNode(d.src.Session, nil)}
			if err := d.resume(false); !errors.Is(err, foci.Conflict) {
				t.Fatalf("resuming the restored mirror %s returned %v", d.name, err)
			}
			d.wantOnly(d.failBack(FailbackOptions{Delete: true}), Fetched, Updated, Removed)
			s3Must(t, d.resume(false))
		})
		awaitAll(drills)
		each(func(d *drill) {
			history := d.src.Settings().Versioning != client.VersioningOff
			d.wantPicture("the restored source", d.from, history, pictures[d])
			d.wantPicture("the destination", d.to, history, pictures[d])
			if _, err := d.src.Session.Stat(t.Context(), d.src.Name("deleted")); !errors.Is(err, foci.NotFound) {
				t.Errorf("reading an object that was deleted after the backup returned %v", err)
			}
		})
	})
}

// TestDestinationRecovery covers the other ways in which a destination gets ahead of its source, or falls behind.
func TestDestinationRecovery(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	tests := siteTests{}
	for _, kind := range destinationKinds {
		for name, c := range map[string]struct {
			settings client.BucketSettings
			run      func(*drill)
		}{
			"rebuilt":         {s3Plain, (*drill).rebuilt},
			"replaced source": {s3Plain, (*drill).replacedSource},
			"adopted":         {s3Plain, (*drill).adopted},
			"added again":     {s3Versioned, (*drill).addedAgain},
		} {
			tests[fmt.Sprint(kind, " ", name)] = func(t *testing.T, site *s3Site) {
				d := site.drill(t, site, kind, c.settings, 0)
				c.run(d)
				d.remove()
			}
		}
	}
	tests["versioning after the failover"] = func(t *testing.T, site *s3Site) { site.drill(t, site, destination.S3, s3Versioned, 0).versionedLater() }
	tests.run(t, newSiteWithJobs)
}

// versionedLater checks that the versions which an unversioned destination never got do not count as deleted.
func (d *drill) versionedLater() {
	d.to.create(false)
	d.edit("replaced", "a b")
	d.edit("deleted", "a")
	d.add(Spec{})
	d.catchUp()
	d.edit("deleted", "-")
	d.catchUp()
	d.pause()
	s3Must(d.t, d.client.SetBucket(d.t.Context(), d.to.name, s3Versioned))
	d.to.put("replaced", "c")
	d.wantOnly(d.failBack(FailbackOptions{Delete: true}), Fetched, Unsent)
	d.from.want("replaced", "a b c")
	d.from.want("deleted", "a -")
}

// drop removes an unversioned bucket with its keys.
func (b s3Bucket) drop(keys ...string) {
	b.t.Helper()
	for _, key := range keys {
		b.remove(key)
	}
	s3Must(b.t, b.Client.RemoveBucket(b.ctx, b.name))
}

func (d *drill) rebuilt() {
	d.from.put("oldest", "1")
	d.from.put("old", "2")
	d.add(Spec{})
	d.catchUp()
	d.to.drop("oldest", "old")
	d.to.create(false)
	if d.kind == destination.Foci { // A restore of the second site has brought back some of the copies.
		d.to.put("oldest", "1")
	}
	d.from.put("new", "3")
	d.await()
	d.to.want("old", "2")

	d.pause()
	d.to.drop("oldest", "old", "new")
	s3WantError(d.t, d.admin.Failback(d.t.Context(), d.name, &FailbackOptions{}), "foci mirror resync")
	_, err := d.admin.Resync(d.t.Context(), d.name, false)
	s3Must(d.t, err)
	d.wantOnly(d.failBack(FailbackOptions{Delete: true}), Unsent) // An empty destination must not empty the source.
	s3Must(d.t, d.resume(false))
	d.wantComplete()
	d.to.want("old", "2")
}

// replacedSource removes the source's bucket, and fills a new bucket with older content, as a restore of one bucket does.
func (d *drill) replacedSource() {
	d.from.put("fetched", "today")
	d.add(Spec{})
	d.catchUp()
	d.pause()
	d.from.drop("fetched")
	d.from.create(false)
	d.from.put("fetched", "yesterday")
	s3WantError(d.t, d.resume(false), "foci mirror failback")
	d.wantOnly(d.failBack(FailbackOptions{}), Conflict)
	s3WantError(d.t, d.resume(false), "--overwrite")
	d.wantOnly(d.failBack(FailbackOptions{Overwrite: true}), Fetched)
	d.from.want("fetched", "today")

	d.from.put("given up", "ours")
	d.to.put("given up", "theirs")
	s3Must(d.t, d.resume(true))
	d.wantComplete()
	d.to.want("given up", "ours")
}

func (d *drill) adopted() {
	d.to.create(false)
	for _, b := range []s3Bucket{d.from, d.to} {
		b.put("equal", "1")
		b.put("deleted", "1")
		b.put("other", b.name)
	}
	d.to.put("theirs", "1")
	d.add(Spec{Adopt: true, Delete: true})
	d.until("the comparison ends with one failing key", func(s *job.Status) bool { return s.Failing == 1 && s.Comparing == "" })
	d.from.remove("deleted")
	d.from.put("equal", "2")
	d.until("the adopted object follows", func(*job.Status) bool { return d.to.history("equal") == "2" })
	d.to.want("other", d.to.name)
	_, err := d.admin.Resync(d.t.Context(), d.name, true)
	s3Must(d.t, err)
	d.await()
	d.to.want("other", d.from.name)
	d.to.want("theirs", "1")
	d.to.want("deleted", "1")
}

// addedAgain checks that a new mirror adopts the copies of a removed mirror, and deletes them only after a failback.
func (d *drill) addedAgain() {
	d.fill(d.from, "a", "a")
	d.add(Spec{})
	d.catchUp()
	d.remove()
	d.add(Spec{Adopt: true, Delete: true})
	d.catchUp()
	first, only := d.to.history("a"), d.to.history("b")
	d.edit("a", "!0")
	d.edit("b", "!0")
	d.wantComplete()
	d.to.want("a", first)
	d.to.want("b", only+" -")

	d.pause()
	d.wantOnly(d.failBack(FailbackOptions{Delete: true}))
	s3Must(d.t, d.resume(false))
	d.catchUp()
	d.to.want("b", "")
	d.change(d.second, d.from, 8, true)
	d.wantComplete()
	d.wantPicture("the destination", d.to, true, d.picture(d.from, true))
}

// TestImportFromMirror imports the destination of a mirror into the mirror's own bucket.
func TestImportFromMirror(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		site := newS3SiteOf(t, 1, nil)
		for _, c := range []struct {
			settings     client.BucketSettings
			doc, changed string
		}{{s3Versioned, "a b - c", "x y"}, {s3Plain, "c", "y"}} {
			r := site.rig(t, site.gateway, c.settings).with(Spec{})
			r.sync(r.edit("doc", "a b - c"))
			r.to.put("new", "x")
			o := importer.Options{Bucket: r.to.name, Into: r.from.name, Parallel: 1, Progress: new(importer.Progress), Report: func(importer.Finding) {}}
			s3Must(t, importer.Run(t.Context(), r.to.Store, r.src.Session, &o))
			if s := o.Progress.Summary(); s.Copied != 1 || s.Failed+s.Kept > 0 {
				t.Errorf("the import ended with %+v, want one copy", s)
			}
			r.from.want("doc", c.doc)
			r.sync(Work{Key: "new", Full: true})
			r.to.want("new", "x")
			r.sync(r.edit("new", "y"))
			r.to.want("new", c.changed)
		}
	})
}

func FuzzLedgerRecords(f *testing.F) {
	f.Add([]byte(`[{"copy":"AAAAAAAAAAA=","sum":"AAAAAAAAAAA="},{"copy":"AA=="}]`))
	f.Add([]byte(`{"nodes":["00000000-0000-0000-0000-000000000001"]}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		all, err := decodeInheritance("", data)
		s3Must(t, err)
		for _, c := range all {
			if len(c.Copy) != 8 || len(c.Sum) != 8 && len(c.Sum) != 0 {
				t.Errorf("%q was decoded as %+v", data, c)
			}
		}
		if s := parseSiteIdentity(data); s != nil && s.replacement(s) != "" {
			t.Errorf("the site %q differs from itself", data)
		}
	})
}
