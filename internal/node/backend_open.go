package node

import (
	"cmp"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/event"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/diskhealth"
	"github.com/foci-store/foci/internal/core/disklife"
	"github.com/foci-store/foci/internal/node/diskwatch"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/storage/health"
	"github.com/foci-store/foci/internal/storage/store"
)

// Each backend is opened on its own goroutine. The node waits for an ordinary open, so that its backends serve as soon
// as the node does. The node does not wait for a backend whose disk hangs, or whose index takes long to rebuild or
// copy. These rules apply to such a late backend:
//
//  1. Until it joins, the backend is listed as refused with a NotReady error, so nothing mistakes it for an empty or
//     lost backend.
//  2. The other nodes get a chance to report a rollback before the backend serves.
//  3. The backend joins between two adoptions of layouts, and adopts the newest layout first.
//
// See docs/adr/0124-index-devices-and-late-backends.md.

const (
	defaultSlowOpenWait = 5 * time.Second
	// maxOpenWait limits the wait for a disk that is neither hung nor in a slow step.
	maxOpenWait = time.Minute
	// cancelWait is how long a closing node waits for its canceled opens.
	cancelWait = 2 * time.Second
	openPoll   = 20 * time.Millisecond
)

// opening is one inspection of the path of a backend, and the open that may follow. Both use the same disk, so the node never
// opens a file system that it has not examined.
type opening struct {
	env    *env
	id     foci.BackendID
	dir    string
	layout *layout.Snapshot // layout is the node's layout when the inspection began.
	disk   *diskwatch.Disk
	site   diskwatch.Site
	state  *diskState
	whole  *diskState   // whole is the state of the disk's main backend, which counts the faults of all its backends.
	main   *mainBackend // main is nil unless the backend is an extra backend.
	// former is the refusal that the inspection replaces. Its reason is unset during the first open, and during the
	// move of an index.
	former refusedBackend

	view      diskwatch.View
	misplaced error // misplaced says why the backend must not be created in dir, or is nil.
	facts     disklife.Facts
	life      disklife.Machine
	decision  disklife.Decision
	// countsErrors is false during the inspection, so that the periodic inspections of a dead disk do not add to its faults.
	countsErrors atomic.Bool
	// avoid is the failure of the index device that made the node reopen the backend. It is nil for any other open.
	avoid error

	progress   atomic.Pointer[openProgress] // progress is nil until a slow step begins.
	isFollowed bool                         // isFollowed reports that joinLate has started. It is guarded by backendSet.mu.

	done    chan struct{} // done is closed when the fields below are set.
	opened  servedBackend
	refusal refusedBackend
}

type openProgress struct {
	step  string
	part  float64
	began time.Time // began is the time at which the first slow step began.
}

// noteProgress implements [store.Options.Progress].
func (o *opening) noteProgress(step store.OpenStep, done, total int64) {
	next := &openProgress{step: string(step), part: float64(done) / float64(max(total, 1)), began: time.Now()}
	if last := o.progress.Load(); last != nil {
		next.began = last.began
	}
	o.progress.Store(next)
}

// newOpening gathers what the node knows about a backend of the newest layout. The caller holds mu.
func (bs *backendSet) newOpening(id foci.BackendID, r refusedBackend) *opening {
	o := &opening{
		env: bs.env, id: id, dir: r.dir, layout: bs.newest, site: bs.siteOf(id, r.dir), state: bs.stateOf(id),
		former: r, life: r.life, done: make(chan struct{}),
	}
	disk := diskIDOf(o.layout, id)
	o.whole = bs.stateOf(disk)
	if disk != id {
		o.main = bs.mainOf(disk)
	}
	o.facts = disklife.Facts{
		Interval: bs.checkInterval(), Layout: listingOf(o.layout, id), Record: bs.id.Disks[id],
		IsMarkedLost: slices.Contains(bs.id.Anew, id), Random: newBirth(),
	}
	o.disk = bs.newDisk(r.dir, func(file string) {
		if o.countsErrors.Load() {
			o.whole.noteError(file)
		}
	})
	return o
}

// step passes the facts to the disk's state machine, and sets o.refusal to describe the new state.
func (o *opening) step() {
	o.state.use(func(h *diskhealth.History, now time.Duration) {
		o.facts.Now = now
		o.decision = o.life.Step(&o.facts, h)
	})
	o.refusal = refusedBackend{why: o.former.why, dir: o.dir, life: o.life, free: o.view.Free, since: o.previous()}
	if o.life.AwaitsMain() {
		o.refusal.why = cmp.Or(o.main.why, closedRefusal(o.life, o.dir, disklife.FilesGone, nil).why)
	} else if o.life.IsExplainedByInspection() && o.decision.Action != disklife.Save {
		o.refusal.why = o.explain()
	}
}

// fail records that the decided action has failed. See [disklife.Machine.Fail].
func (o *opening) fail(err error, slowFor time.Duration) {
	o.refusal.why = err
	o.refusal.life.Fail(o.decision.Action, foci.KindOf(err), time.Since(o.state.began), slowFor)
}

// run inspects the directory, and opens the backend if the state machine decides to. It leaves any other action to the
// next periodic check. It may block forever, so it takes no lock of the node.
func (bs *backendSet) run(o *opening) {
	o.disk.Watch()
	o.inspect()
	o.step()
	if o.decision.Action == disklife.Open {
		bs.open(o)
	} else {
		o.abandon()
	}
}

// open performs the actions Open and Create. It may block forever.
func (bs *backendSet) open(o *opening) {
	o.disk.Watch()
	o.countsErrors.Store(true)
	var err error
	if o.opened, err = bs.openStore(o); err == nil {
		close(o.done)
		return
	}
	var slowFor time.Duration
	if p := o.progress.Load(); p != nil && o.isSlow() {
		slowFor = time.Since(p.began)
	}
	o.fail(err, slowFor)
	o.abandon()
}

// abandon ends an opening whose backend is not open.
func (o *opening) abandon() {
	o.disk.Close()
	o.disk.Release()
	close(o.done)
}

// birth returns the generation with which the backend is being created, or zero. It is safe to call during the open.
// Only an opening that replaces a refusal creates a generation, and such an opening has made that decision before other
// goroutines can see the opening.
func (o *opening) birth() foci.Birth {
	if o == nil || o.former.why == nil {
		return foci.Birth{}
	}
	return o.decision.Birth
}

// previous returns the layout from which the opened backend advances to the newest layout.
func (o *opening) previous() *layout.Snapshot {
	if o.birth().IsZero() && o.former.since != nil {
		return o.former.since
	}
	return o.layout
}

// isSlow reports whether an open has spent a long time in a slow step, or is blocked by a hung disk.
func (o *opening) isSlow() bool {
	p := o.progress.Load()
	return p != nil && time.Since(p.began) > cmp.Or(o.env.cfg.SlowOpenWait, defaultSlowOpenWait) || o.disk.Refusal() != nil
}

// await waits for the open, which began at the given time, and reports whether the open has ended.
func (o *opening) await(began time.Time) bool {
	for {
		select {
		case <-o.done:
			return true
		case <-o.env.running.Done():
			return false
		case <-time.After(openPoll):
		}
		if o.isSlow() || time.Since(began) > maxOpenWait {
			return false
		}
	}
}

// opening returns the backends of the layout that are still being opened.
func (bs *backendSet) opening() (all []*layout.Backend) {
	l := bs.layout.Load()
	if l == nil {
		return nil
	}
	for _, lb := range l.BackendsOf(bs.self) {
		if bs.refusal(lb.ID).opening != nil {
			all = append(all, lb)
		}
	}
	return all
}

const stillOpening = "the node is still opening the disk"

// pending returns the refusal that represents the backend until it joins.
func (o *opening) pending() refusedBackend {
	why := &foci.Error{Kind: foci.NotReady, Where: o.dir, Msg: stillOpening, Fix: "wait until the backend joins by itself"}
	return refusedBackend{why: why, dir: o.dir, life: disklife.Machine{State: disklife.InUse}, opening: o}
}

// describe adds the state of an open to a report. A short attempt to open a failed disk is not a recovery, so the
// report keeps the failure.
func (o *opening) describe(r *report.BackendReport) {
	if o.former.why != nil && o.birth().IsZero() && !o.hasSucceeded() && !o.isSlow() {
		r.Disk, r.NotReady = diskStates[o.former.life.State], o.former.why.Error()
		r.Refusal = health.Describe(o.former.why)
		return
	}
	r.Opening = "opening the directory"
	if p := o.progress.Load(); p != nil {
		r.Opening, r.OpenPart = p.step, p.part
		r.NotReady = fmt.Sprintf("the node is %s: %d%% done", p.step, int(100*p.part))
		r.Refusal = report.Refusal{Problem: r.NotReady}
	}
	if err := o.disk.Refusal(); err != nil {
		r.NotReady, r.Refusal, r.Hung = err.Error(), health.Describe(err), true
	}
}

func (o *opening) hasSucceeded() bool {
	select {
	case <-o.done:
		return o.opened.Backend != nil
	default:
		return false
	}
}

// followOpenings arranges for each backend that is still opening to join once it is open. The caller holds mu, and
// the node must be serving.
func (bs *backendSet) followOpenings() {
	for _, r := range bs.refusals() {
		if o := r.opening; o != nil && !o.isFollowed {
			o.isFollowed = true
			bs.tasks.Go(func() { bs.joinLate(o) })
		}
	}
}

// joinLate waits for an open, and then serves the backend. If the node closes first, [backendSet.closeOpenings] takes over.
func (bs *backendSet) joinLate(o *opening) {
	select {
	case <-o.done:
	case <-bs.running.Done():
	}
	if bs.running.Err() != nil {
		return
	}
	log, b := event.Of(bs.log, event.Disk), o.opened
	if b.Backend != nil && !bs.compareLate(o) {
		return
	}
	bs.joining.Lock()
	defer bs.joining.Unlock()
	bs.mu.Lock()
	defer bs.mu.Unlock()
	if b.Backend == nil {
		log.Error("a backend of the layout cannot be opened and is not served", "backend", o.id.Short(), "err", o.refusal.why)
		bs.setRefusal(o.id, o.refusal)
		return
	}
	if bs.record(o) {
		if err := bs.save(); err != nil {
			log.Error("cannot record the directory of a backend", "backend", o.id.Short(), "err", err)
		}
	}
	newest := bs.newest
	b.disk.Apply(func() { bs.advanceLayout(b.Backend, o.previous(), newest) })
	bs.serve(o)
	bs.clearRefusal(o.id)
	bs.recordDisks()
	b.TrackSets()
	b.SetRates(bs.rates.scrub.Load(), bs.rates.compact.Load())
	bs.joined()
	log.Info("the backend is open and has joined the node", "backend", o.id.Short(), "dir", o.dir)
}

// compareLate registers a backend with the rollback detector, and waits for the other nodes' responses. It returns false
// if the node is closing.
func (bs *backendSet) compareLate(o *opening) bool {
	b := o.opened
	bs.mu.Lock()
	isAnew := slices.Contains(bs.id.Anew, b.ID())
	bs.mu.Unlock()
	bs.detector.AddLate(b.Backend, b.dir, isAnew)
	return !o.birth().IsZero() || bs.awaitObservers() // A directory that was just created cannot be an older copy.
}

// awaitObservers gives the other nodes time to report a rollback of this node's backends. It returns false if the node
// is closing.
func (bs *backendSet) awaitObservers() bool {
	for began := time.Now(); time.Since(began) < rollbackWait; {
		if bs.layout.Load() != nil && bs.detector.AllResponded() {
			break
		}
		if !wait.For(bs.running, openPoll) {
			return false
		}
	}
	return true
}

// record adds an opened backend to the node's identity, and reports whether the identity has changed. The caller holds mu.
func (bs *backendSet) record(o *opening) bool {
	if bs.id.Backends == nil {
		bs.id.Backends = map[string]foci.BackendID{}
	}
	stored := bs.cfg.storedPath(o.dir)
	isNew := bs.id.Backends[stored] != o.id
	bs.id.Backends[stored] = o.id
	return isNew
}

// closeOpenings closes the backends that have not joined. Closing the node has canceled their opens. A backend whose open
// is blocked is closed whenever the open returns, and its own lock protects its directory until then.
func (bs *backendSet) closeOpenings() {
	var all []chan struct{}
	for _, r := range bs.refusals() {
		if o := r.opening; o != nil {
			closed := make(chan struct{})
			all = append(all, closed)
			go func() {
				defer close(closed)
				if <-o.done; o.opened.Backend != nil {
					o.disk.Close()
					_ = o.opened.close() // The backend has stored nothing.
				}
			}()
		}
	}
	timeout := time.After(cancelWait)
	for _, closed := range all {
		select {
		case <-closed:
		case <-timeout:
			return
		}
	}
}
