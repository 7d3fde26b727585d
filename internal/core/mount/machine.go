package mount

import (
	"math"
	"time"

	"github.com/foci-store/foci/internal/protocol/fsformat"
)

type (
	// Ino is an inode number.
	Ino = fsformat.Ino
	// Timestamp is a file's time.
	Timestamp = fsformat.Timestamp
)

// Time holds the readings of both clocks.
type Time struct {
	Mono time.Duration // Mono is monotonic, and decides all timeouts.
	Wall int64         // Wall is in Unix nanoseconds. It sets file times and the end of the grace period.
}

const (
	never   time.Duration = math.MaxInt64 / 2
	longAgo time.Duration = -never
)

// Machine is one mount. It holds the parts that the package comment lists, and starts and ends sessions. It is
// not safe for concurrent use.
type Machine struct {
	env

	// These parts keep their state when the mount loses a session.
	catalog     catalogView
	incarnation incarnation
	space       space
	peers       peerTable
	files       openFiles

	// The remaining parts start again with each session.
	session session
	stall   stall
	retrier retrier

	cache     pageCache
	pages     pageStore
	leases    leaseTable
	recalls   recaller
	loader    loader
	follower  follower
	allocator allocator

	journal     journal
	flusher     flusher
	uploads     uploader
	defrag      defragmenter
	compactor   compactor
	checkpoints checkpointer
	originals   originals

	recovery recoverer
	patrol   patrol
	trash    trash
	janitor  janitor

	freeze    freezeView
	freezer   freezer
	snapshots snapshotter
	nameLease nameLease
	treeLease treeLease
	tally     tally
}

// New returns a mount that starts to open its session at the first Run.
func New(cfg Config) *Machine {
	m := &Machine{}
	m.env = env{
		cfg:       cfg.withDefaults(),
		limits:    limits{enabled: cfg.Limited},
		scheduler: newScheduler(&m.retrier, cfg.Limited),
	}
	m.initLastingParts()
	m.resetSessionParts(0)
	if m.cfg.ReadOnly {
		m.session.markReady()
		m.spawn(m.follower.proveAccess)
		m.spawn(m.follower.run)
	} else {
		m.spawn(func(t *task) { m.startSession(t, 0) })
	}
	return m
}

// SetTime sets the current time. The machine's time grows with every call, even if the clock is coarse,
// because the order of times decides whether a cached page is fresh enough for an operation.
func (m *Machine) SetTime(t Time) { m.setTime(t) }

// NeedsRun reports whether Run has work to do before [Output.Wake].
func (m *Machine) NeedsRun() bool { return m.needsRun }

// Run advances the background tasks. Afterwards, repeat all calls that are waiting. Call Run and Stop only
// from goroutines that are not locked to an OS thread, as [iter.Pull] requires.
func (m *Machine) Run() Output {
	m.limits.renew(m.now)
	for again := true; again; again = m.needsRun {
		m.runTasks()
		switch {
		case m.fatal != 0:
			m.stopTasks()
		case m.lost != 0:
			m.restart()
		case m.follower.writeAccess == accessGranted:
			m.openLockSession()
		}
	}
	m.cache.evict()
	return m.takeOutput()
}

// Stop ends the mount without storing anything, and frees its coroutines.
func (m *Machine) Stop() {
	m.fail(EBADF)
	m.stopTasks()
}

// Deliver passes the result of a request to the machine. Call it exactly once for each request.
func (m *Machine) Deliver(id uint64, r Response) { m.deliver(id, r) }

// SetSpace reports how many more bytes the store can take.
func (m *Machine) SetSpace(r SpaceReport) {
	m.space.update(r, m.uploads.dirtyLength+m.leases.unsavedBytes())
	if m.uploads.carriesTooMuch() {
		m.wake()
	}
}

// WantsSpace reports whether the caller should measure the free space at once and call SetSpace. It reports each
// request only once.
func (m *Machine) WantsSpace() (wanted bool) { return m.space.takeReportRequest() }

// Unanswered returns how long the oldest request has been without a response other than [Unavailable]. It ignores
// requests that can be slow in a healthy cluster, which are [Await] and the uploads of blocks.
func (m *Machine) Unanswered() (longest time.Duration) { return m.longestUnanswered() }

// Position returns the journal slot that will hold a change which is made now.
func (m *Machine) Position() (s fsformat.SessionID, slot uint64) {
	return m.session.id, m.journal.batch.slot
}

// Stats returns the current gauges and counters.
func (m *Machine) Stats() Stats {
	s := m.stats
	s.Session, s.Leases, s.DirtyBytes = m.session.id, len(m.leases.pages), m.uploads.dirtyBytes
	s.CachedPages, s.CacheBytes = len(m.cache.pages), m.cache.bytes
	return s
}
