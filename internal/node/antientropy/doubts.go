package antientropy

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/digest"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/store"
)

// A refill or a move can leave a backend with content that is in doubt (docs/internals/compare-and-set.md). Each
// round confirms such content, so that reads need no write and the next refill does not spread the doubt.
//
// A round examines only the in-doubt flags of single objects. A backend with too many flags merges them into token ranges, and
// confirming such a range could rewrite most of the backend. Readers confirm the objects in those ranges.

const (
	confirmTimeout = 5 * time.Second         // confirmTimeout is the timeout of one confirmation.
	confirmBudget  = 30 * time.Second        // confirmBudget is the time after which a round starts no more confirmations for one backend.
	maxDoubted     = 2 * wire.MaxUnconfirmed // maxDoubted limits the objects that are tracked for one backend.
	maxLogged      = 16                      // maxLogged limits the failures that a round logs for one backend.
)

// doubts tracks the objects that are in doubt on one backend.
type doubts struct {
	// examined holds the in-doubt flags whose objects have been looked up. Only the goroutine of Run uses it.
	examined map[wire.UnconfirmedRange]bool

	mu      sync.Mutex // guards objects
	objects map[foci.ID]doubted
}

// doubted is the state of an object that is in doubt.
type doubted struct {
	failed bool // failed reports that the last confirmation has failed.
	logged bool // logged reports that the object's name has been logged.
}

// doubtsOf returns the tracker of a backend.
func (c *Repairer) doubtsOf(b foci.BackendID) *doubts {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.doubts[b] == nil {
		c.doubts[b] = &doubts{objects: map[foci.ID]doubted{}}
	}
	return c.doubts[b]
}

// NoteConfirmation records the outcome of a confirmation of content that is in doubt on a backend. Each round retries
// the confirmations that have failed.
func (c *Repairer) NoteConfirmation(b foci.BackendID, id foci.ID, err error) {
	d := c.doubtsOf(b)
	if !isFailure(err) {
		d.forget(id)
		return
	}
	d.update(id, func(o *doubted) { o.failed = true })
}

// isFailure reports whether a confirmation has failed. After Outbid, a quorum has the confirmed content, and the next
// comparison copies that content to the backend.
func isFailure(err error) bool { return err != nil && foci.KindOf(err) != foci.Outbid }

// Unconfirmed returns the number of objects that are in doubt on a backend, and whose last confirmation has failed.
func (c *Repairer) Unconfirmed(b foci.BackendID) (n int) {
	d := c.doubtsOf(b)
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, o := range d.objects {
		if o.failed {
			n++
		}
	}
	return n
}

// update changes the state of an object. It ignores a new object if too many objects are tracked.
func (d *doubts) update(id foci.ID, change func(*doubted)) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if o, known := d.objects[id]; known || len(d.objects) < maxDoubted {
		change(&o)
		d.objects[id] = o
	}
}

func (d *doubts) forget(id foci.ID) {
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.objects, id)
}

// ids returns the tracked objects in an arbitrary order, so that objects that keep failing do not starve the others.
func (d *doubts) ids() []foci.ID {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Collect(maps.Keys(d.objects))
}

// confirmDoubts confirms the content that is in doubt on the node's backends. It skips a backend whose transfer is
// still running, because the transfer may add flags.
func (c *Repairer) confirmDoubts(ctx context.Context) {
	l := c.cfg.Host.Layout()
	if l == nil || l.Regroup != nil {
		return
	}
	var all []*confirmer
	c.cfg.Host.Own(func(lb *layout.Backend, b *store.Backend) {
		all = append(all, &confirmer{c: c, layout: l, own: ring.Member{Group: lb.Group, Backend: lb.ID}, store: b})
	})
	for _, k := range all {
		if id := k.own.Backend; l.MoveTo(id) == nil && c.cfg.Host.Lost(id) == nil && k.store.Ranges().SweptAt() >= l.Regrouped {
			k.doubts = c.doubtsOf(id)
			k.run(ctx)
		}
	}
}

// confirmer does the work of one round for one backend.
type confirmer struct {
	c      *Repairer
	layout *layout.Snapshot
	own    ring.Member
	store  *store.Backend
	doubts *doubts
}

// failure is a confirmation that has failed.
type failure struct {
	id   foci.ID
	name foci.Name
	err  error
}

func (k *confirmer) run(ctx context.Context) {
	if err := k.examineFlags(ctx); err != nil {
		k.c.cfg.Log.Debug("cannot look up the objects that are in doubt", "backend", k.own.Backend.Short(), "err", err)
		return
	}
	ctx, cancel := context.WithTimeout(ctx, confirmBudget)
	defer cancel()
	ids := k.doubts.ids()
	failures := make([]*failure, len(ids))
	var eg errgroup.Group
	eg.SetLimit(maxRepairs)
	for i := 0; i < len(ids) && ctx.Err() == nil; i++ {
		eg.Go(func() error {
			failures[i] = k.confirm(ids[i])
			return nil
		})
	}
	_ = eg.Wait() // The goroutines return no errors.
	k.log(slices.DeleteFunc(failures, func(f *failure) bool { return f == nil }))
}

// examineFlags tracks the objects whose flags are new since the last round. Flags are permanent, so looking up all
// of them would cost thousands of index reads in every round.
func (k *confirmer) examineFlags(ctx context.Context) error {
	examined := map[wire.UnconfirmedRange]bool{}
	var fresh []ring.TokenRange
	for _, mark := range k.store.Promises().Doubts() {
		examined[mark] = true
		if mark.First == mark.Last && !k.doubts.examined[mark] {
			fresh = append(fresh, mark.TokenRange)
		}
	}
	track := func(o *wire.ObjectSum) bool {
		k.doubts.update(o.ID, func(*doubted) {})
		return ctx.Err() == nil
	}
	for _, set := range k.layout.SourceSets(k.own.Group, k.own.Group) {
		err := k.onDisk(func() error { return k.store.Sums(set).Objects(digest.Live, 0, []uint32{0}, fresh, foci.ID{}, track) })
		if err != nil {
			return err
		}
	}
	k.doubts.examined = examined
	return nil
}

// confirm confirms an object if the object is still in doubt. It returns nil unless the confirmation fails.
func (k *confirmer) confirm(id foci.ID) *failure {
	var name foci.Name
	err := k.onDisk(func() (err error) {
		name, err = k.nameIfInDoubt(id)
		return err
	})
	if err != nil { // The disk's problem is reported elsewhere, and the next round tries again.
		return nil
	}
	if name != (foci.Name{}) {
		ended := make(chan error, 1)
		k.c.cfg.Host.Confirm(k.store, k.own.Group, id, confirmTimeout, func(err error) { ended <- err })
		err = <-ended
	}
	k.c.NoteConfirmation(k.own.Backend, id, err)
	if !isFailure(err) {
		return nil
	}
	return &failure{id, name, err}
}

// nameIfInDoubt returns the name of an object that the backend owns and whose content is in doubt. For any other object,
// it returns the zero name.
func (k *confirmer) nameIfInDoubt(id foci.ID) (foci.Name, error) {
	if owner, _, _ := k.layout.Owner(k.own.Group, id); owner != k.own.Backend {
		return foci.Name{}, nil
	}
	state, err := k.store.ReplicaState(id)
	if err != nil {
		return foci.Name{}, err
	}
	if promises := k.store.Promises().Of(id, &state); !promises.IsUnconfirmed(state.Base) {
		return foci.Name{}, nil
	}
	return k.store.NameOf(id)
}

// onDisk calls f, and fails instead of blocking if the backend's disk hangs.
func (k *confirmer) onDisk(f func() error) error {
	var result error
	if err := k.c.cfg.Host.OnDisk(k.own.Backend, func() { result = f() }); err != nil {
		return err
	}
	return result
}

// log logs the names of some objects that have not been logged yet. The status shows only the number of such objects,
// because every client may read the status.
func (k *confirmer) log(failures []*failure) {
	logged := 0
	for _, f := range failures {
		isNew := false
		k.doubts.update(f.id, func(o *doubted) { isNew, o.logged = !o.logged, true })
		if !isNew {
			continue
		}
		k.c.cfg.Log.Warn("an object that is in doubt cannot be confirmed", "backend", k.own.Backend.Short(), "object", f.name.String(), "err", f.err)
		if logged++; logged == maxLogged {
			return
		}
	}
}
