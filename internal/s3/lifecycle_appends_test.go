package s3

import (
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/bucketadmin"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/remote/job"
	"github.com/foci-store/foci/internal/testing/bubble"
)

func (s *sandbox) append(key, text string) foci.Version {
	s.t.Helper()
	n := foci.Name{Bucket: sandboxBucket, Key: key}
	res, err := s.session.Append(s.server.running, n, strings.NewReader(text), int64(len(text)))
	s.check(err)
	return res.Version
}

func TestObjectExpiresByItsLastAppend(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		rule := oneRule("<Expiration><Days>3</Days></Expiration>")
		for _, versioning := range []string{"", "Enabled"} {
			s := newSandbox(t)
			s.append("only appends", "a")
			s.put("put", "a")
			s.put("tagged", "a")
			s.put("conditional", "a")
			s.append("tagged twice", "a")
			tag := func(key string) { s.must("PUT", key, "tagging", "<Tagging><TagSet>"+tagA+"</TagSet></Tagging>") }
			for _, key := range []string{"tagged", "conditional", "tagged twice"} {
				tag(key) // The tags save the object's age in its metadata.
			}

			s.day.Add(2)
			keys := []string{"only appends", "put", "tagged", "tagged twice", "conditional"}
			for _, key := range keys[:4] {
				s.append(key, "b")
			}
			tag("tagged twice")
			n := foci.Name{Bucket: sandboxBucket, Key: "conditional"}
			info, err := s.session.Stat(t.Context(), n)
			s.check(err)
			_, err = s.session.AppendIf(t.Context(), n, strings.NewReader("b"), 1, client.Condition{IfVersion: info.Version})
			s.check(err)
			if versioning != "" {
				s.setVersioning(versioning)
			}
			s.must("PUT", "", "lifecycle", rule)

			s.runRulesAsPreviewed(3, rule)
			for _, key := range keys {
				s.wantContent(key, "", "ab")
				if got := s.do("HEAD", key, "", "").header.Get("X-Amz-Expiration"); !strings.Contains(got, "07 Jan 2020") {
					t.Errorf("versioning %q: %s has the expiration %q", versioning, key, got)
				}
			}
			s.runRulesAsPreviewed(1, rule)
			if left := s.listPage(nil).entries; len(left) > 0 {
				t.Errorf("versioning %q: %v have not expired", versioning, left)
			}
		}
	})
}

// The append arrives at each point of the run at which the gateway reads its clock. The last such point lies between the
// run's read of the object and the removal. A delayed append does not change the object's newest version.
func TestAppendDuringLifecycleRun(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		for _, kind := range []string{"newest", "delayed", "versioned"} {
			var survived []bool
			for n := int64(1); ; n++ {
				s := newSandbox(t)
				first := s.append("log", "a")
				s.append("log", "b")
				if kind == "versioned" {
					s.setVersioning("Enabled")
				}
				s.must("PUT", "", "lifecycle", oneRule("<Expiration><Date>2019-01-01T00:00:00Z</Date></Expiration>"))
				name := foci.Name{Bucket: sandboxBucket, Key: "log"}
				reached := s.duringRun(n, func() {
					if kind == "delayed" {
						s.check(s.cluster.StoreAt(t.Context(), name, record.OpAppend, first.Next(), "c"))
					} else {
						s.append("log", "c")
					}
				})
				a := s.do("GET", "log", "", "")
				if !reached {
					if a.status != 404 {
						t.Errorf("%s: the object has not expired", kind)
					}
					break
				}
				survived = append(survived, a.status == 200 && len(a.body) == 3)
			}
			if kind == "delayed" { // The run sees an earlier one in its listing, and rightly expires it.
				survived = survived[len(survived)-1:]
			}
			if slices.Contains(survived, false) {
				t.Errorf("%s: whether the append has survived, by reading: %v", kind, survived)
			}
		}
	})
}

// The console and its API store rules through package bucketadmin.
func TestFirstRuleOfTheConsoleDefinesTheJob(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newSandbox(t)
		rules, err := bucketadmin.ReadLifecycle(t.Context(), s.session, sandboxBucket)
		s.check(err)
		s.check(rules.Add(&bucketadmin.Rule{ExpireDays: 1}))
		s.check(rules.Save(t.Context(), s.session))
		jobs, err := job.Store{Session: s.session}.List(t.Context())
		if err != nil || len(jobs) != 1 || jobs[0].Kind != job.Lifecycle {
			t.Errorf("the jobs are %+v, %v; want the lifecycle job", jobs, err)
		}
	})
}

// Tagging stores an unversioned object again, and must not drop the appends that arrive meanwhile.
func TestTaggingKeepsConcurrentAppends(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const appends = 40
		s := newSandbox(t)
		s.append("log", "a")
		done := make(chan struct{})
		var tagging sync.WaitGroup
		tagging.Go(func() {
			for {
				select {
				case <-done:
					return
				default: // A request may fail if the appends keep overtaking it.
					s.do("PUT", "log", "tagging", "<Tagging><TagSet>"+tagA+"</TagSet></Tagging>")
				}
			}
		})
		func() {
			defer tagging.Wait()
			defer close(done)
			for range appends {
				s.append("log", "a")
			}
		}()
		s.wantContent("log", "", strings.Repeat("a", 1+appends))
	})
}
