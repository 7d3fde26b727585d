package api

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client/lock"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/operate/declare"
	"github.com/foci-store/foci/internal/remote/job"
)

const (
	// lockPrefix starts the key of each resource's lock. The locks are in the jobs bucket, because backups omit that
	// bucket, and because the nodes delete expired lock sessions there.
	lockPrefix = "admin-api/"
	// lockTTL is how long other changes wait if a node fails while it holds a lock.
	lockTTL = 20 * time.Second
	// lockWait limits the wait for earlier changes.
	lockWait = time.Minute
	// changeTimeout limits a change, including its wait for the lock.
	changeTimeout = lockWait + 2*time.Minute
	// releaseTimeout limits the release of a lock. After a failed release, the lock expires.
	releaseTimeout = 10 * time.Second
	// responseTimeout covers the longest change, so that its response and a generated secret still reach the caller.
	responseTimeout = changeTimeout + releaseTimeout + time.Minute
)

// detach returns the context of a change. A change continues if the caller disconnects, so that it does not stop between
// two steps.
func (c *call) detach(ctx context.Context) (context.Context, context.CancelFunc) {
	if !c.dryRun {
		ctx = context.WithoutCancel(ctx)
	}
	return context.WithTimeout(ctx, changeTimeout)
}

// change implements [declare.Supervisor] for a call that changes one resource.
type change struct {
	*call
	in      collection
	notes   []string // notes holds the messages of the present plan that are not about a specific edit.
	preview *preview
	locks   *lock.Session // locks is nil unless the change has asked for its resource's lock.
	held    *lock.Held
}

// refresh fetches the newest layout before a change to a bucket or a quota, because another node may just have changed
// that resource.
func (c *change) refresh(ctx context.Context) error {
	if c.in.Section != "buckets" && c.in.Section != "quotas" {
		return nil
	}
	return peer.Of(c.Client).AwaitNewestLayout(ctx)
}

// IsConditional implements [declare.Supervisor].
func (c *change) IsConditional() bool { return len(c.conditions) > 0 }

// Run implements [declare.Supervisor].
func (c *change) Run(ctx context.Context, plan *declare.Plan) error {
	p := newPreview("none")
	c.preview = p
	defer func() {
		for _, message := range c.notes {
			p.warn(message)
		}
		c.notes = nil
	}()
	for _, e := range plan.Edits {
		if e.Kind != c.in.Noun || e.Name != c.name { // The plan can also have edits that clean up after an interrupted run.
			continue
		}
		p.Action, p.Differences, p.Risks = e.Action, append(p.Differences, e.Differences...), append(p.Risks, e.Risks...)
		for _, message := range e.Warnings {
			p.warn(message)
		}
	}
	if c.dryRun {
		return nil
	}
	if err := c.consent(p); err != nil {
		return err
	}
	if c.IsConditional() && !plan.Revokes() && c.locks == nil {
		if err := c.lock(ctx); err != nil {
			return err
		}
	}
	return plan.Apply(ctx)
}

// lock takes the resource's lock, and checks the conditions again. Without the lock, two requests with the same condition
// could both succeed if they wrote different records of the resource.
func (c *change) lock(ctx context.Context) (err error) {
	waiting, stopWaiting := context.WithTimeout(ctx, lockWait)
	defer stopWaiting()
	if c.locks, err = lock.NewSession(waiting, c.session(), job.Bucket, lockTTL); err == nil {
		c.held, err = c.locks.Mutex(lockPrefix + c.in.Section + "/" + c.name).Lock(waiting)
	}
	switch {
	case err == nil:
	case errors.Is(err, foci.ErrNoSpace): // Continue without the lock, because the change may lower a limit. Each write is still a compare-and-set.
	case foci.KindOf(err) == foci.Denied:
		return err
	default:
		return &problem{status: http.StatusServiceUnavailable, Message: "nothing was changed, because the resource's lock is unavailable; try again: " + err.Error()}
	}
	if err := c.refresh(ctx); err != nil {
		return err
	}
	present, err := c.in.Get(ctx, c.Client, c.name)
	if err != nil {
		return err
	}
	return c.CheckVersion(present.Version)
}

func (c *change) unlock(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), releaseTimeout)
	defer cancel()
	if c.held != nil {
		_ = c.held.Unlock(ctx)
	}
	if c.locks != nil {
		_ = c.locks.Close(ctx)
	}
}

var errOtherVersion error = &problem{status: http.StatusPreconditionFailed, Message: "nothing was changed, because the resource has another version: read it again"}

// CheckVersion fails unless the present version meets all conditions of the request.
func (c *call) CheckVersion(present string) error {
	for _, accepted := range c.conditions {
		if !slices.Contains(accepted, present) {
			return errOtherVersion
		}
	}
	return nil
}

// preview is the response to a dry run.
type preview struct {
	// Action is create, change, remove or none.
	Action      string               `json:"action"`
	Differences []declare.Difference `json:"differences"`
	Risks       []string             `json:"risks"`
	Warnings    []string             `json:"warnings"`
}

func newPreview(action string) *preview {
	return &preview{action, []declare.Difference{}, []string{}, []string{}}
}

func (p *preview) warn(message string) { p.Warnings = append(p.Warnings, message) }

// consent fails if the change has risks that the request does not accept.
func (c *call) consent(p *preview) error {
	if len(p.Risks) == 0 || c.acceptRisks {
		return nil
	}
	return &problem{
		status: http.StatusConflict, Code: "risks_not_accepted", Risks: p.Risks,
		Message: "nothing was changed, because the change has risks: read them, and repeat the request with accept_risks=true",
	}
}
