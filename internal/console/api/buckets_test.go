package api

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/bucketadmin"
	"github.com/foci-store/foci/internal/operate/doctor"
	"github.com/foci-store/foci/internal/remote/job"
	"github.com/foci-store/foci/internal/testing/bubble"
)

func TestAReusedNameHasNoHiddenPast(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cl := dial(t, startCluster(t, 3), 0)
		r, s := newRig(t, cl), cl.Session(client.SessionOptions{})
		r.create("users", `{"name":"ann","rights":"docs=rw"}`)
		r.create("policies", `{"name":"read","document":`+readDocs+`}`)
		for name, create := range map[string]func(){
			"docs": func() { r.create("buckets", `{"name":"docs"}`).want(201, "user ann, policy read") },
			"logs": func() {
				if err := bucketadmin.Create(t.Context(), cl, "logs", client.BucketOptions{Erasure: client.ErasureOff}); err != nil {
					t.Fatal(err)
				}
			},
		} {
			r.create("buckets", `{"name":"`+name+`","groups":[1]}`)
			must(s.Remove(t.Context(), foci.Name{Bucket: name, Key: "a"})) // The tombstone keeps the name on its group.
			r.do("DELETE", "buckets/"+name, "").want(204)
			create()
			if groups := cl.Bucket(name).Groups; len(groups) != 3 {
				t.Errorf("the new bucket %s has the groups %v", name, groups)
			}
		}
		r.do("DELETE", "buckets/docs?dry_run=true", "").want(200, "user ann")
	})
}

func TestATemporaryRefusalInvitesARetry(t *testing.T) {
	refusal := &foci.Error{Kind: foci.Invalid, Msg: "a change of groups is running", RetryAfter: time.Second}
	if got := statusOf(foci.Errorf(foci.Invalid, "bucket docs: %w", refusal)); got != http.StatusServiceUnavailable {
		t.Errorf("got status %d", got)
	}
	if got := statusOf(errors.Join(foci.Errorf(foci.Invalid, "bad name"))); got != http.StatusBadRequest {
		t.Errorf("got status %d for an invalid request", got)
	}
}

func TestReadOnlyCallerGetsNoObjectNames(t *testing.T) {
	stuck := job.Status{Job: job.Job{Name: "copy", Kind: job.Mirror}, Health: job.Stuck, Reason: "cannot copy docs/salaries.xls"}
	for _, isReadOnly := range []bool{false, true} {
		d := doctor.Diagnosis{Findings: doctor.Jobs([]job.Status{stuck})}
		(&call{Caller: Caller{ReadOnly: isReadOnly}}).hideNames(&d)
		if shown := fmt.Sprint(d.Findings); strings.Contains(shown, "salaries") == isReadOnly {
			t.Errorf("read-only %v: %s", isReadOnly, shown)
		}
	}
}
