package notify

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/notification"
	"github.com/foci-store/foci/internal/jobs/runner"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/remote/job"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// rig is a bucket with a rule and a webhook. The test takes the runner's place, so it decides when the worker reads.
type rig struct {
	t      *testing.T
	s      *client.Session
	bucket string
	env    runner.Env
	worker *worker
	feed   *client.ChangeFeed
	owner  job.Owner
	denied error // denied is the response of the deny list.

	mu     sync.Mutex
	events []eventRecord
	ids    map[string]bool // ids holds the IDs of all events, because a delivery that has timed out is repeated.
}

// patience is a time that only a hang can reach.
const patience = 5 * time.Minute

// must returns a function that fails the test on an error, and otherwise returns the value.
func must[T any](v T, err error) func(*testing.T) T {
	return func(t *testing.T) T {
		t.Helper()
		check(t, err)
		return v
	}
}

func (r *rig) ServeHTTP(_ http.ResponseWriter, req *http.Request) {
	body, _ := io.ReadAll(req.Body) // A short body fails the checks below.
	var m message
	h := req.Header
	if err := json.Unmarshal(body, &m); err != nil || h.Get("Webhook-Signature") != signature([]byte(testKey), h.Get("Webhook-Id"), h.Get("Webhook-Timestamp"), body) {
		r.t.Errorf("the request %v %s is not valid: %v", h, body, err)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if id := h.Get("Webhook-Id"); !r.ids[id] {
		r.ids[id], r.events = true, append(r.events, m.Records...)
	}
}

// tick lets time pass, because the worker orders writes and rules by their timestamps.
func tick() { time.Sleep(time.Millisecond) }

// start stores a rule as its owner, and opens its worker.
func (r *rig) start(rule notification.Rule) {
	defer tick()
	t, ctx := r.t, r.t.Context()
	rule.ID, rule.ARN = "rule", notification.ARN(r.bucket, "webhook")
	if rule.Events == nil {
		rule.Events = []string{notification.AllCreated, notification.AllRemoved}
	}
	check(t, notification.Store{Session: r.s}.Edit(ctx, r.bucket, r.owner, func([]notification.Rule) ([]notification.Rule, error) {
		return []notification.Rule{rule}, nil
	}))
	j := must(job.Store{Session: r.s}.Get(ctx, job.RuleName(r.bucket, rule.ID)))(t)
	r.env, r.feed = runner.Env{Job: j, Client: r.s.Client()}, must(r.s.Changes(ctx, r.bucket, j.FeedOptions(j.Start.Cursor)))(t)
	r.open()
}

// open replaces the worker, as a takeover does.
func (r *rig) open() {
	var w runner.Worker
	r.retry("opening the worker", func() (err error) { w, err = r.tryOpen(); return err })
	r.t.Cleanup(func() { _ = w.Close() })
	r.worker = w.(*worker)
}

func (r *rig) tryOpen() (runner.Worker, error) {
	return Opener(func(rights.Principal) error { return r.denied })(r.t.Context(), r.env)
}

// retry repeats a step that has timed out, as the runner does.
func (r *rig) retry(what string, step func() error) {
	r.t.Helper()
	testwait.Until(r.t, patience, what, step)
}

func (r *rig) notify(c client.Change) {
	r.t.Helper()
	r.retry("a delivery", func() error {
		if err := r.worker.Notify(r.t.Context(), &runner.Work{Key: c.Key, Changes: []client.Change{c}}); !errors.Is(err, runner.ErrSkipped) {
			return err
		}
		return nil
	})
}

// read returns the changes so far that the worker admits.
func (r *rig) read() (admitted []client.Change) {
	r.t.Helper()
	for now, batch := time.Now(), (client.ChangeBatch{}); !batch.Through.After(now); {
		r.retry("the feed", func() (err error) { batch, err = r.feed.Next(r.t.Context()); return err })
		for _, c := range batch.Changes {
			if r.worker.Admit(&c) {
				admitted = append(admitted, c)
			}
		}
	}
	return admitted
}

// skip moves the feed to the present.
func (r *rig) skip() {
	r.feed = must(r.s.Changes(r.t.Context(), r.bucket, client.ChangeOptions{}))(r.t)
}

// takeOver saves a cursor with the given time, and replaces the worker.
func (r *rig) takeOver(cursor time.Time) {
	state := &job.State{Start: 1, Saved: time.Now(), CursorTime: cursor, Through: cursor}
	check(r.t, job.Store{Session: r.s}.SaveState(r.t.Context(), r.env.Job.ID, client.Fence{}, state))
	r.open()
}

// want passes all changes so far to the worker. It compares the new events, in the order of their keys and sequencers, with
// lines of the form "NAME KEY [VERSION]", and returns them.
func (r *rig) want(want ...string) []eventRecord {
	r.t.Helper()
	for _, c := range r.read() {
		r.notify(c)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	events := r.events
	r.events = nil
	slices.SortStableFunc(events, func(a, b eventRecord) int {
		return cmp.Or(strings.Compare(a.S3.Object.Key, b.S3.Object.Key), strings.Compare(a.S3.Object.Sequencer, b.S3.Object.Sequencer))
	})
	var got []string
	for _, e := range events {
		_, name, _ := strings.Cut(e.EventName, ":")
		got = append(got, strings.TrimSpace(fmt.Sprint(name, " ", e.S3.Object.Key, " ", e.S3.Object.VersionID)))
	}
	if !slices.Equal(got, want) {
		r.t.Fatalf("got the events\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
	return events
}

func (r *rig) name(key string) foci.Name { return foci.Name{Bucket: r.bucket, Key: key} }

// put stores "content" with the given metadata, and returns the version ID.
func (r *rig) put(key, meta string) string {
	r.t.Helper()
	defer tick()
	return string(must(r.s.Put(r.t.Context(), r.name(key), strings.NewReader("content"), 7, client.PutOptions{Meta: client.Meta([]byte(meta))}))(r.t).VersionID)
}

func (r *rig) remove(key string) string {
	r.t.Helper()
	defer tick()
	return string(must(r.s.Delete(r.t.Context(), r.name(key), client.Condition{}))(r.t).VersionID)
}

func (r *rig) deleteVersion(key, id string) {
	r.t.Helper()
	defer tick()
	must(r.s.DeleteVersion(r.t.Context(), r.name(key), client.VersionID(id)))(r.t)
}

func (r *rig) set(s client.BucketSettings) {
	r.t.Helper()
	check(r.t, r.s.Client().SetBucket(r.t.Context(), r.bucket, s))
}
