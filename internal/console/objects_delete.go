package console

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/display"
	"github.com/foci-store/foci/internal/cluster/peer"
)

const (
	maxCounted    = 1000 // maxCounted limits the objects that a confirmation counts.
	deletesAtOnce = 16
	// deleteTime is the time after which a request starts no more deletions. It leaves time for the running deletions
	// to finish.
	deleteTime = actionTimeout - 30*time.Second
)

var (
	errCounted     = errors.New("enough objects were counted")
	errStopped     = errors.New("an earlier deletion has failed")
	errDeleteTime  = foci.Errorf(foci.TooLarge, "the time for one request has run out; delete the selection again to continue")
	errNewSettings = foci.Errorf(foci.PreconditionFailed, "the bucket's versioning has changed; delete the selection again to continue")
)

// eachKey calls visit for the objects of a selected entry. A selected object need not exist.
func (h *objectChangeHandlers) eachKey(ctx context.Context, sel *selection, e selected, visit func(objectRef) error) error {
	if !e.folder {
		return visit(sel.ref(e.key))
	}
	return h.policy.walk(ctx, sel.bucket, client.ListOptions{Prefix: e.key}, func(item *client.Item) error { return visit(sel.ref(item.Key)) })
}

// deletionPlan describes the first objects of a selection.
type deletionPlan struct {
	allowed    map[string]bool // allowed holds the keys that the viewer may delete.
	denied     int
	partial    bool // partial reports that the selection has more objects.
	versioning client.Versioning
}

// state returns a string that changes when the bucket's versioning changes. If the selection was counted completely,
// the string also changes when its keys change.
func (p *deletionPlan) state() string {
	if p.partial {
		return string(p.versioning) + "/partial"
	}
	return fmt.Sprintf("%s/%x", p.versioning, sha256.Sum256(fmt.Appendf(nil, "%q", slices.Sorted(maps.Keys(p.allowed)))))
}

// covers reports whether the user's confirmation applies to a key.
func (p *deletionPlan) covers(key string) bool { return p.partial || p.allowed[key] }

// planDeletion fails if the selection has no object that the viewer may delete.
func (h *objectChangeHandlers) planDeletion(ctx context.Context, sel *selection) (*deletionPlan, error) {
	plan := &deletionPlan{allowed: map[string]bool{}}
	var session *client.Session
	var denial error
	count := func(ref objectRef) error {
		if len(plan.allowed) > 0 && len(plan.allowed)+plan.denied >= maxCounted {
			return errCounted
		}
		switch s, err := h.policy.grant(ctx, ref.query("DeleteObject")); {
		case err == nil:
			plan.allowed[ref.Key], session = true, s
		case foci.KindOf(err) == foci.Denied:
			plan.denied, denial = plan.denied+1, err
		default:
			return err
		}
		return nil
	}
	for _, e := range sel.entries {
		err := h.eachKey(ctx, sel, e, count)
		plan.partial = errors.Is(err, errCounted)
		if plan.partial {
			break
		}
		if err != nil {
			return nil, err
		}
	}
	if session == nil {
		return nil, cmp.Or(denial, foci.Errorf(foci.NotFound, "the selected folders have no objects"))
	}
	b, err := session.StatBucket(ctx, sel.bucket)
	if err != nil {
		return nil, err
	}
	plan.versioning = b.Versioning
	return plan, session.CheckWritable(ctx, sel.bucket)
}

func (p *deletionPlan) confirmation(sel *selection, cancel string) confirmation {
	amount, where := display.Plural(len(p.allowed), "object"), sel.ref(sel.prefix)
	if p.partial {
		amount = "at least " + amount
	}
	if e := sel.entries[0]; len(sel.entries) == 1 && e.folder {
		where = sel.ref(e.key)
	}
	c := confirmation{Title: "Delete " + amount + "?", Button: "Delete", Cancel: cancel}
	c.Text = fmt.Sprintf("This deletes %s in %s. %s", amount, where.label(), deletionConsequence(p.versioning))
	if p.denied > 0 {
		c.Items = append(c.Items, "The selection also has "+display.Plural(p.denied, "object")+" that you may not delete.")
	}
	return c
}

// deletionConsequence says what a deletion destroys, without describing any version.
func deletionConsequence(v client.Versioning) string {
	switch v {
	case client.VersioningEnabled:
		return "The bucket keeps all versions, so you can restore them."
	case client.VersioningSuspended:
		return suspendedConsequence
	}
	return "The bucket has no versioning, so you cannot undo this."
}

// deleteSelection deletes the current version of each selected object, as DeleteObjects does.
func (h *objectChangeHandlers) deleteSelection(w http.ResponseWriter, r *http.Request) error {
	sel, err := parseSelection(r)
	if err != nil {
		return err
	}
	return h.confirmAndDelete(w, r, sel)
}

func (h *objectChangeHandlers) confirmAndDelete(w http.ResponseWriter, r *http.Request, sel *selection) error {
	ctx, page := r.Context(), folderQuery{Bucket: sel.bucket, Prefix: sel.prefix}.URL()
	d := &deletion{policy: h.policy, deadline: time.Now().Add(deleteTime)}
	plan, err := h.planDeletion(ctx, sel)
	if err != nil {
		return err
	}
	if ok, err := h.ui.confirmedFor(w, r, plan.state(), plan.confirmation(sel, page)); !ok {
		return err
	}
	d.plan = plan
	d.running.SetLimit(deletesAtOnce)
	for _, e := range sel.entries {
		before := d.deleted
		stopped := h.eachKey(ctx, sel, e, func(ref objectRef) error { return d.start(ctx, ref) })
		err = cmp.Or(d.running.Wait(), stopped)
		if n := d.deleted - before; n > 0 {
			recordObjectChange(r, sel.ref(e.key).Name, "Deleted "+display.Plural(n, "object")+".")
		}
		if err != nil {
			break
		}
	}
	done := "Deleted " + display.Plural(d.deleted, "object") + "."
	switch {
	case err != nil:
		return foci.Errorf(foci.KindOf(err), "%s The deletion has not finished: %w", done, err)
	case d.denied > 0:
		return foci.Errorf(foci.Denied, "%s You may not delete %s, such as %w", done, display.Plural(d.denied, "object"), d.denial)
	}
	return h.ui.redirectUnlogged(w, r, page, done)
}

// deletion deletes objects concurrently. It skips the objects that the viewer may not delete, and stops at any other error.
type deletion struct {
	policy   *policy
	deadline time.Time
	plan     *deletionPlan // plan is the plan that the user has confirmed.
	running  errgroup.Group

	denied int
	denial error // denial names the first denied object.

	mu      sync.Mutex
	deleted int  // guarded by mu while deletions are running
	failed  bool // guarded by mu
}

// start authorizes the deletion of an object, and starts it.
func (d *deletion) start(ctx context.Context, ref objectRef) error {
	d.mu.Lock()
	failed := d.failed
	d.mu.Unlock()
	if failed {
		return errStopped
	}
	if time.Now().After(d.deadline) {
		return errDeleteTime
	}
	s, err := d.policy.grant(ctx, ref.query("DeleteObject"))
	switch {
	case foci.KindOf(err) == foci.Denied:
		d.denied, d.denial = d.denied+1, cmp.Or(d.denial, fmt.Errorf("%s: %w", ref.label(), err))
		return nil
	case err != nil:
		return err
	case !d.plan.covers(ref.Key): // The object was created after the confirmation.
		return nil
	}
	d.running.Go(func() error {
		err := d.remove(ctx, s, ref.Name)
		d.mu.Lock()
		defer d.mu.Unlock()
		if err == nil {
			d.deleted++
		}
		d.failed = d.failed || err != nil
		return err
	})
	return nil
}

// remove deletes the current version. As in S3, a key that is missing from an unversioned bucket gets no tombstone.
func (d *deletion) remove(ctx context.Context, s *client.Session, n foci.Name) (err error) {
	if d.plan.versioning == client.VersioningOff {
		_, err = peer.With(s, sealed).Stat(ctx, n)
	}
	switch {
	case s.Client().Bucket(n.Bucket).Versioning != d.plan.versioning:
		return errNewSettings
	case foci.KindOf(err) == foci.NotFound:
		return nil
	}
	_, err = s.Delete(ctx, n, client.Condition{})
	return err
}
