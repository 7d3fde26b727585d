package mirror

import (
	"maps"
	"net/http"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/testing/s3fault"
)

// A client of the destination extends a governance retention after the mirror has read the copy's lock.
func s3ExtendedMeanwhile(rig func(client.BucketSettings) *s3Rig) {
	r := rig(s3Locked).with(Spec{})
	t, ctx, s := r.t, r.t.Context(), r.src.Session
	until := time.Now().Add(time.Hour).Truncate(time.Second).UTC()
	extended, governance := until.Add(2*time.Hour), minio.Governance
	for key, c := range map[string]struct {
		mode    client.RetentionMode // mode is the new mode in the source.
		request string               // request is the mirror's request that the extension precedes.
		want    minio.RetentionMode
	}{
		"same mode": {client.Governance, "retention", minio.Governance},
		"tightened": {client.Compliance, "tagging", minio.Compliance},
	} {
		lock := client.ObjectLock{Mode: client.Governance, RetainUntil: until}
		_, err := s.Put(ctx, r.src.Name(key), strings.NewReader("a"), 1, client.PutOptions{Lock: lock})
		s3Must(t, err)
		r.sync(Work{Key: key})
		bypass := s.With(client.SessionOptions{BypassGovernance: true})
		s3Must(t, bypass.SetRetention(ctx, r.src.Name(key), "", c.mode, until.Add(time.Hour)))

		var once wait.Once
		extend := func() {
			o := minio.PutObjectRetentionOptions{Mode: &governance, RetainUntilDate: &extended}
			if err := r.to.Client.PutObjectRetention(ctx, r.to.name, key, o); err != nil {
				t.Error(err)
			}
		}
		r.proxy.Inject(s3fault.Match{}, s3fault.Before(func(req *s3fault.Request) {
			if req.Key == key && req.URL.Query().Has(c.request) {
				once.Do(extend)
			}
		}))
		w := Work{Key: key, Updated: []foci.Version{r.currentID(key)}}
		if err := r.try(w); (err != nil) != (c.mode == client.Governance) { // Without a bypass, the store refuses the earlier date.
			t.Errorf("%s: the sync returned %v", key, err)
		}
		r.sync(w)
		mode, date, err := r.to.Client.GetObjectRetention(ctx, r.to.name, key, "")
		s3Must(t, err)
		if *mode != c.want || !date.Equal(extended) {
			t.Errorf("%s: the copy has %s until %v, want %s until %v", key, *mode, date, c.want, extended)
		}
	}
}

// A governance retention that has ended needs no bypass, so the store protects a retention that is set at the last moment.
func s3RenewedMeanwhile(rig func(client.BucketSettings) *s3Rig) {
	r := rig(s3Locked).with(Spec{})
	t, ctx := r.t, r.t.Context()
	r.sync(r.edit("k", "a"))
	until := time.Now().Add(time.Hour).Truncate(time.Second).UTC()
	renewed := until.Add(time.Hour)
	s3Must(t, r.src.Session.SetRetention(ctx, r.src.Name("k"), "", client.Compliance, until))

	renew := wait.OnceValue(func() error {
		mode := minio.Governance
		return r.to.Client.PutObjectRetention(ctx, r.to.name, "k", minio.PutObjectRetentionOptions{Mode: &mode, RetainUntilDate: &renewed})
	})
	r.proxy.Inject(s3fault.Match{}, func(w http.ResponseWriter, req *s3fault.Request) bool {
		if req.Method == http.MethodPut {
			_ = renew() // The test checks the result below.
		}
		if req.Op != s3fault.Head {
			return false
		}
		// A store accepts no date in the past, so the proxy adds the ended retention.
		res := req.Fetch()
		maps.Copy(w.Header(), res.Header())
		if w.Header().Get("X-Amz-Object-Lock-Mode") == "" {
			w.Header().Set("X-Amz-Object-Lock-Mode", "GOVERNANCE")
			w.Header().Set("X-Amz-Object-Lock-Retain-Until-Date", "2020-01-01T00:00:00Z")
		}
		w.WriteHeader(res.Code)
		return true
	})
	w := Work{Key: "k", Updated: []foci.Version{r.currentID("k")}}
	s3WantError(t, r.try(w), "set the retention")
	s3Must(t, renew())
	r.sync(w)
	mode, date, err := r.to.Client.GetObjectRetention(ctx, r.to.name, "k", "")
	s3Must(t, err)
	if *mode != minio.Compliance || !date.Equal(renewed) {
		t.Errorf("the copy has %s until %v, want compliance until %v", *mode, date, renewed)
	}
}
