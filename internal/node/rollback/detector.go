package rollback

import (
	"context"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/diskgen"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/health"
	"github.com/foci-store/foci/internal/storage/store"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// Host is the node whose backends are checked for rollbacks.
type Host interface {
	// Layout returns the node's current layout, or nil if it has none yet.
	Layout() *layout.Snapshot
	// Report sends a report to another node and waits for the response.
	Report(context.Context, foci.NodeID, *wire.Generations) (*wire.GenerationsReply, error)
	// Place returns what a layout says about a backend, apart from the fields that only an open directory needs.
	Place(*layout.Snapshot, foci.BackendID) diskgen.Place
	// Resolve starts the action that was decided for a backend: Claim, Reinstate, Forfeit or Close. It must not block.
	// The decision may change at any time, so the host must call [Detector.Decide] for each layout that it tries to
	// change.
	Resolve(foci.BackendID)
}

// Config configures [Detector].
type Config struct {
	Host Host
	FS   vfs.FS
	Dir  string // the node's directory
	Self foci.NodeID
	// Backends are the backends that the node opened at startup, and Dirs are their directories.
	Backends map[foci.BackendID]*store.Backend
	Dirs     map[foci.BackendID]string
	// Reinitialized lists the backends that were reinitialized in an empty directory after a loss. While such a
	// directory is still new, it counts as lost until the layout names its disk generation.
	Reinitialized []foci.BackendID
	Log           *slog.Logger
	// HasLate reports that the node is still opening other backends. Those backends are not necessarily new.
	HasLate bool
}

// Detector detects rollbacks of one node's backends, and remembers the state of all backends.
type Detector struct {
	cfg             Config
	local           atomic.Pointer[map[foci.BackendID]*localBackend] // replaced under mu
	founding        bool
	verdictsChanged chan struct{} // signals that the verdicts may have changed
	memoryChanged   chan struct{} // signals that the remembered reports have changed and must be saved
	tasks           sync.WaitGroup

	mu        sync.Mutex // guards the fields below
	validator *diskgen.Validator
	memory    diskgen.Memory
	peers     map[foci.NodeID]chan struct{} // signals that a report to the node is due
}

// localBackend describes a backend of this node from one open to the next close.
type localBackend struct {
	*store.Backend
	dir          string
	isIncomplete bool // isIncomplete reports that the log had lost records when the backend was opened.

	verdict    atomic.Pointer[verdict]
	hasWritten atomic.Bool // hasWritten reports that the validator has allowed a write.

	// The fields below are guarded by Detector.mu.
	place    *diskgen.Place // place is cached for the layout placedBy, because deriving it scans the whole layout.
	placedBy *layout.Snapshot
	isClosed bool

	// The fields below belong to the goroutine of Run.
	requested request     // requested is the last decided action.
	triedAt   wire.LogPos // triedAt is the end of the log at the last attempt to record the run.
}

// verdict is the cached decision on whether a backend may take part in quorums. It stays valid until
// the layout changes or an observer has new evidence.
type verdict struct {
	layout *layout.Snapshot
	diskgen.Verdict
}

// New loads the persisted sync points. Nothing is sent or written until Run is called.
func New(cfg Config) *Detector {
	r := &Detector{
		cfg: cfg, verdictsChanged: make(chan struct{}, 1), memoryChanged: make(chan struct{}, 1), peers: map[foci.NodeID]chan struct{}{},
	}
	all := map[foci.BackendID]*localBackend{}
	var copies []diskgen.Copy
	for id, b := range cfg.Backends {
		if o, c := newLocalBackend(b, cfg.Dirs[id], slices.Contains(cfg.Reinitialized, id)); o != nil {
			all[id], copies = o, append(copies, c)
		}
	}
	r.local.Store(&all)
	r.validator = diskgen.NewValidator(copies, cfg.HasLate)
	r.founding = r.validator.Founding()
	r.memory = r.load()
	r.observeOwn()
	return r
}

// newLocalBackend describes a backend that has just been opened. It returns nil for a backend whose log is damaged,
// because that backend serves no requests, regardless of what other nodes know.
func newLocalBackend(b *store.Backend, dir string, isReinitialized bool) (*localBackend, diskgen.Copy) {
	if b.LogDamage() != nil {
		return nil, diskgen.Copy{}
	}
	c := b.Directory().Copy()
	c.Opening = rand.Uint64()
	c.IsReplacement = c.IsReplacement || isReinitialized && c.Label.IsNew
	return &localBackend{Backend: b, dir: dir, isIncomplete: b.Directory().IsIncomplete(), triedAt: b.Directory().LogEnd()}, c
}

// Add registers a backend that the node opened after startup, and reports it to the other nodes. If
// the lost argument is true, the directory replaces a lost directory, and the caller must record the
// new directory's disk generation in the layout.
func (r *Detector) Add(b *store.Backend, dir string, lost bool) {
	o, c := newLocalBackend(b, dir, lost)
	if o != nil && lost {
		o.requested = request{diskgen.Claim, c.Label.Birth}
	}
	r.add(o, c)
}

// AddLate registers a backend whose open began at startup, or that was reopened. The argument isReinitialized has the
// meaning of [Config.Reinitialized].
func (r *Detector) AddLate(b *store.Backend, dir string, isReinitialized bool) {
	r.add(newLocalBackend(b, dir, isReinitialized))
}

func (r *Detector) add(o *localBackend, c diskgen.Copy) {
	if o == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.observeOwn() // The previous opening may have written since the last call.
	all := maps.Clone(*r.local.Load())
	all[c.Backend] = o
	r.validator.Add(c)
	r.local.Store(&all)
	r.forgetVerdicts() // The directory may accuse its siblings.
	r.observeOwn()
	r.reportToAll()
	wait.Signal(r.verdictsChanged)
}

// Closed records that the node has closed a backend that it may open again.
func (r *Detector) Closed(id foci.BackendID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if o := (*r.local.Load())[id]; o != nil {
		o.isClosed = true
		r.validator.Closed(id)
	}
}

// Remove forgets a closed backend that will never return.
func (r *Detector) Remove(id foci.BackendID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	all := maps.Clone(*r.local.Load())
	delete(all, id)
	r.local.Store(&all)
	r.validator.Remove(id)
	r.reportToAll() // Report again, because the responses to the reports in flight will be ignored.
}

// Validate decides whether a backend may take part in quorums.
func (r *Detector) Validate(id foci.BackendID) diskgen.Verdict {
	o, l := (*r.local.Load())[id], r.cfg.Host.Layout()
	if o == nil || l == nil {
		return diskgen.InQuorum
	}
	if v := o.verdict.Load(); v != nil && v.layout == l {
		return v.Verdict
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.verdictOf(l, o)
}

// verdictOf returns a backend's verdict, and caches it. The caller holds mu.
func (r *Detector) verdictOf(l *layout.Snapshot, o *localBackend) diskgen.Verdict {
	v := o.verdict.Load()
	if v == nil || v.layout != l {
		v = &verdict{l, r.validator.Decide(o.ID(), r.placeOf(l, o)).Verdict}
		o.verdict.Store(v)
	}
	return v.Verdict
}

// Decide returns the decision on a backend under the given layout.
func (r *Detector) Decide(l *layout.Snapshot, id foci.BackendID) diskgen.Decision {
	r.mu.Lock()
	defer r.mu.Unlock()
	o := (*r.local.Load())[id]
	if o == nil {
		return diskgen.Decision{}
	}
	return r.validator.Decide(id, r.placeOf(l, o))
}

// AdmitWrite must precede each write or promise that a backend acknowledges to a client. The caller must already have checked
// [Detector.Refusal]. AdmitWrite fails if the backend has left the quorum since that check.
func (r *Detector) AdmitWrite(id foci.BackendID) error {
	o := (*r.local.Load())[id]
	if o == nil || o.hasWritten.Load() {
		return nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.validator.AdmitWrite(id, r.placeOf(r.cfg.Host.Layout(), o)) {
		return foci.Errorf(foci.NotReady, "backend %s has just left the quorum", id.Short())
	}
	o.hasWritten.Store(true)
	return nil
}

// placeOf returns what a layout says about one of this node's backends. The caller holds mu.
func (r *Detector) placeOf(l *layout.Snapshot, o *localBackend) *diskgen.Place {
	if o.placedBy == l {
		return o.place
	}
	id := o.ID()
	p := r.cfg.Host.Place(l, id)
	p.IsMoving, p.Others = isMoving(l, id), othersOf(l, r.cfg.Self)
	if b := l.Backend(id); b != nil {
		for _, sibling := range l.BackendsOn(b.DiskID()) {
			if sibling.ID != id {
				p.Siblings = append(p.Siblings, sibling.ID)
			}
		}
	}
	o.place, o.placedBy = &p, l
	return o.place
}

// isMoving reports whether a backend is still taking over everything that it owns. It is false for
// a backend that is only growing, which stays in quorum for its existing ranges.
//
// isMoving is also true for a new disk that waits for its first ranges. That disk may be the replacement for a dead
// node, so it cannot wait for the dead node's response. Its directory stays new, and is validated if it gets ranges
// without a move.
func isMoving(l *layout.Snapshot, id foci.BackendID) bool {
	b, m := l.Backend(id), l.MoveTo(id)
	switch {
	case b == nil:
		return false
	case m == nil:
		return b.IsMain() && b.Birth.IsZero() && l.IsUnused(b)
	case m.Switched == 0:
		return len(b.Points) == 0
	}
	var left uint64 // tokens owned but not being taken over; the whole ring wraps to 0
	self := ring.Member{Group: b.Group, Backend: id}
	for _, a := range l.Ring.Shared(self, self) {
		left += a.Last - a.First + 1
	}
	for _, a := range m.TokenRanges {
		left -= uint64(a.End - a.From)
	}
	return left == 0
}

// othersOf returns the storage nodes other than self. The list begins with the nodes that follow self in the layout.
func othersOf(l *layout.Snapshot, self foci.NodeID) []foci.NodeID {
	var all []foci.NodeID
	seen := map[foci.NodeID]bool{}
	for i := range l.Backends {
		if n := l.Backends[i].Node; !seen[n] {
			seen[n] = true
			all = append(all, n)
		}
	}
	if i := slices.Index(all, self); i >= 0 {
		return slices.Concat(all[i+1:], all[:i])
	}
	return all
}

// DivergedCopy explains the verdict [diskgen.Diverged] to an operator.
const DivergedCopy = "the directory is a copy that lacks records of the original, and may have been written elsewhere"

// Refusal returns nil for a backend that may take part in quorums. It returns Busy while responses
// from other nodes are needed, and NotReady if the backend is lost.
func (r *Detector) Refusal(id foci.BackendID) error {
	v := r.Validate(id)
	if v == diskgen.InQuorum {
		return nil
	}
	o := (*r.local.Load())[id]
	if o == nil {
		return foci.Errorf(foci.NotReady, "backend %s has left the layout", id.Short())
	}
	e := &foci.Error{Where: "backend " + id.Short() + " in " + o.dir}
	switch {
	case v == diskgen.Undecided:
		e.Kind, e.RetryAfter = foci.Busy, 50*time.Millisecond
		e.Msg = "the directory is new, and may replace a lost directory; too few nodes have responded to rule that out"
		e.Fix, e.Err = "start the other nodes", foci.Cause(health.Cause(report.RefusalUnconfirmed))
	case v == diskgen.Returning:
		e.Kind, e.Msg = foci.NotReady, "the earlier directory has returned during a refill, and the cluster is checking that it is complete"
		e.Fix = "start the other nodes; the disk then joins by itself"
	case v == diskgen.Outdated, v == diskgen.Obsolete:
		e.Kind, e.Msg = foci.NotReady, "the directory holds outdated data, which another disk has replaced"
		e.Fix = "mount the newer disk"
	case v == diskgen.Diverged:
		e.Kind, e.Msg, e.Fix = foci.NotReady, DivergedCopy, "mount the right disk"
	case o.isIncomplete:
		e.Kind, e.Msg = foci.NotReady, "a part of the disk's log is unreadable, so some records may be missing"
		e.Err = foci.Cause(health.Cause(report.RefusalIncomplete))
		e.Fix = "wait until the other replicas have refilled the backend; if a bucket has no other replica, run foci backend refill --accept-loss, which keeps the readable records"
	case v == diskgen.RolledBack:
		e.Kind, e.Msg = foci.NotReady, "the directory was restored from an older copy, and lacks records that it has held"
		e.Fix = "mount the right disk if it still exists; otherwise the disk is refilled from the other replicas"
	default:
		e.Kind, e.Msg = foci.NotReady, "the directory was emptied or replaced, so its earlier data is missing"
		e.Fix = "restore the original directory if it still exists; otherwise the disk is refilled from the other replicas"
	}
	return e
}

// handleReply processes another node's response, and returns the reports that must follow.
//
// The covered argument is the value of r.local when the reports were made.
func (r *Detector) handleReply(from foci.NodeID, reply *wire.GenerationsReply, covered *map[foci.BackendID]*localBackend) []wire.Generation {
	r.mu.Lock()
	defer r.mu.Unlock()
	isCurrent := covered == r.local.Load()
	if r.validator.RecordResponse(from, reply, isCurrent) {
		r.forgetVerdicts()
		wait.Signal(r.verdictsChanged)
	}
	if !isCurrent || len(reply.Known) == 0 {
		return nil
	}
	return r.validator.Acknowledge(r.reports(), reply.Known)
}

// AllResponded reports whether the verdicts reflect a response from every other storage node. It also returns true if
// this node has no backends to validate. The node must have a layout.
func (r *Detector) AllResponded() bool {
	others := othersOf(r.cfg.Host.Layout(), r.cfg.Self)
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(*r.local.Load()) == 0 || r.validator.AllResponded(others)
}

// forgetVerdicts clears the cached verdicts. The caller holds mu.
func (r *Detector) forgetVerdicts() {
	for _, o := range *r.local.Load() {
		o.verdict.Store(nil)
	}
}
