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
	"github.com/foci-store/foci/internal/node/diskwatch"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/storage/store"
)

// Each backend is opened on its own goroutine. The node waits for an ordinary open, so that its backends serve as soon as
// the node does. The node goes on without a backend whose disk hangs, or whose index takes long to rebuild or copy. These
// rules apply to such a late backend:
//
//  1. Until it joins, the backend is listed as refused with a NotReady error, so nothing takes it for empty or lost.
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
	// slowRetryFactor is the pause after a slow open has failed, as a multiple of the open's duration.
	slowRetryFactor = 10
)

// opening is a backend that is being opened.
type opening struct {
	id     foci.BackendID
	dir    string
	layout *layout.Snapshot // layout is the node's layout when the open began.
	disk   *diskwatch.Disk
	site   diskwatch.Site
	// indexMount is the recorded mount point of the backend's external index.
	indexMount string
	// former is the refusal that the open replaces. It is the zero value for the first open, and for the move of an index.
	former refusedBackend
	// birth, if not zero, is the disk generation with which to create the backend in the empty directory that former names.
	birth foci.Birth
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

// newOpening prepares to open a backend of layout s. The argument isStart marks the process's first attempt. The caller holds mu.
func (bs *backendSet) newOpening(id foci.BackendID, dir string, s *layout.Snapshot, isStart bool) *opening {
	return &opening{
		id: id, dir: dir, layout: s, disk: bs.newDisk(dir, bs.stateOf(id).noteError), site: bs.siteOf(id, dir, s, isStart),
		indexMount: bs.id.Disks[id].IndexMount, done: make(chan struct{}),
	}
}

// run opens the backend. It may block forever, so it takes no lock of the node.
func (bs *backendSet) run(o *opening) {
	defer close(o.done)
	o.disk.Watch()
	v, f := bs.look(o.disk, o.dir, o.site)
	f = bs.discardIfUnneeded(o.disk, o.dir, v, f)
	if !o.accepts(v, f) {
		o.refusal = refusalOf(o.id, o.dir, v, f)
		o.refusal.isFailure = v.Content == diskhealth.OtherFiles && o.site.Recorded.Point == ""
	} else if b, err := bs.open(o); err != nil {
		o.refusal = bs.refusalAfter(o, err)
	} else {
		o.opened = b
		return
	}
	o.refusal.since = o.previous()
	o.disk.Close()
	o.disk.Release()
}

// refusalAfter returns the refusal for an open that has failed. A pause follows a slow open, because healing and the refill
// command can act on the failure only between two attempts.
func (bs *backendSet) refusalAfter(o *opening, err error) refusedBackend {
	r := refusedBackend{why: err, dir: o.dir, state: stateOfError(err), isFailure: true, isCreationFailure: !o.birth.IsZero()}
	if p := o.progress.Load(); p != nil && bs.isSlow(o) {
		r.retryAt = time.Now().Add(slowRetryFactor * time.Since(p.began))
	}
	return r
}

// accepts reports whether the open may go on after a look at the directory. It rejects a directory that has lost the
// backend's identity file, because the backend would report that its objects never existed.
func (o *opening) accepts(v *diskwatch.View, f diskhealth.Finding) bool {
	switch r := &o.former; {
	case !o.birth.IsZero():
		isSameDirectory := f == r.finding && v.MountID == r.mountID
		return f.IsEmpty() && (isSameDirectory || r.isSetAside) || f == diskhealth.Usable && v.Content == diskhealth.Nothing
	case f == diskhealth.Unusable && o.site.IsStart && o.site.Recorded.Point == "":
		// The cause may be the configuration instead of a disk. The open then fails with an error that stops the node.
		return v.Content == diskhealth.Garbled || v.Content == diskhealth.OtherBackend || v.Content == diskhealth.Unreadable && !v.IsKnown
	}
	return f == diskhealth.Usable
}

// previous returns the layout from which the opened backend advances to the newest layout.
func (o *opening) previous() *layout.Snapshot {
	if o.birth.IsZero() && o.former.since != nil {
		return o.former.since
	}
	return o.layout
}

// isSlow reports whether an open has spent a long time in a slow step, or is blocked by a hung disk.
func (bs *backendSet) isSlow(o *opening) bool {
	p := o.progress.Load()
	return p != nil && time.Since(p.began) > cmp.Or(bs.cfg.SlowOpenWait, defaultSlowOpenWait) || o.disk.Refusal() != nil
}

// await waits for the open, which began at the given time, and reports whether the open has ended.
func (bs *backendSet) await(o *opening, began time.Time) bool {
	for {
		select {
		case <-o.done:
			return true
		case <-bs.running.Done():
			return false
		case <-time.After(openPoll):
		}
		if bs.isSlow(o) || time.Since(began) > maxOpenWait {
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

const stillOpening = "the node is still opening the backend"

// pending returns the refusal that represents the backend until it joins.
func (o *opening) pending() refusedBackend {
	why := &foci.Error{Kind: foci.NotReady, Where: o.dir, Msg: stillOpening, Fix: "wait until the backend joins by itself"}
	return refusedBackend{why: why, dir: o.dir, opening: o}
}

// describeOpening adds the state of an open to a report. A short attempt to open a failed disk is not a recovery, so the
// report keeps the failure.
func (bs *backendSet) describeOpening(r *report.BackendReport, o *opening) {
	if o.former.why != nil && o.birth.IsZero() && !o.hasSucceeded() && !bs.isSlow(o) {
		r.Disk, r.NotReady = o.former.state, o.former.why.Error()
		return
	}
	r.Opening = "opening the directory"
	if p := o.progress.Load(); p != nil {
		r.Opening, r.OpenPart = p.step, p.part
		r.NotReady = fmt.Sprintf("the node is %s: %d%% done", p.step, int(100*p.part))
	}
	if err := o.disk.Refusal(); err != nil {
		r.NotReady, r.Hung = err.Error(), true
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
	if !o.birth.IsZero() { // A directory that was just created cannot be an older copy.
		return true
	}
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
	stored := bs.storedPath(o.dir)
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
