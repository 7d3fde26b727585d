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

// Machine is one mount. It is not safe for concurrent use.
type Machine struct {
	cfg  Config
	now  time.Duration
	wall int64

	scheduler
	*session // session holds everything that the mount discards when it loses its session.

	// restarts counts the sessions that the mount has lost.
	restarts uint64
	peers    map[fsformat.SessionID]*peer
	files    map[Ino]*openFile
	loss     lossReport
	// incomplete holds the files that lost writes after they were closed, with the cause.
	incomplete map[Ino]Errno
	space      space
	catalogView
	stats  Stats
	limits limits

	closing bool  // closing reports that Shutdown has begun.
	fatal   Errno // fatal is the error of every call once the mount has stopped working.
}

// New returns a mount that starts to open its session at the first Run.
func New(cfg Config) *Machine {
	m := &Machine{
		cfg:        cfg.withDefaults(),
		limits:     limits{enabled: cfg.Limited},
		now:        -1,
		scheduler:  newScheduler(),
		session:    newSession(),
		peers:      map[fsformat.SessionID]*peer{},
		incomplete: map[Ino]Errno{},
		files:      map[Ino]*openFile{},
		space:      space{available: math.MaxInt64, errno: ENOSPC, refusedAt: longAgo, reportedAt: never},
	}
	if m.cfg.ReadOnly {
		m.markReady()
		m.spawn(m.watchReadOnly)
	} else {
		m.spawn(func(t *task) { m.startSession(t, 0) })
	}
	return m
}

// SetTime sets the current time. The machine's time grows with every call, even if the clock is coarse,
// because the order of times decides whether a cached page is fresh enough for an operation.
func (m *Machine) SetTime(t Time) { m.setTime(t) }

func (m *Machine) setTime(t Time) { m.now, m.wall = max(t.Mono, m.now+1), t.Wall }

// tick returns a time that is later than all earlier times.
func (m *Machine) tick() time.Duration {
	m.now++
	return m.now
}

// wake asks for a Run, because a task or a call may be able to continue.
func (m *Machine) wake() { m.needsRun = true }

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
		}
	}
	m.evict()
	return m.takeOutput()
}

// takeOutput returns the effects since its last call.
func (m *Machine) takeOutput() Output {
	out := m.out
	out.Wake = m.nextWake()
	m.out = Output{}
	return out
}

// Stop ends the mount without storing anything, and frees its coroutines.
func (m *Machine) Stop() {
	m.fail(EBADF)
	m.stopTasks()
}

// fail stops the mount permanently.
func (m *Machine) fail(errno Errno) {
	if m.fatal == 0 {
		m.fatal = errno
	}
}

// Position returns the journal slot that will hold a change which is made now.
func (m *Machine) Position() (s fsformat.SessionID, slot uint64) { return m.id, m.batch.slot }

// Stats returns the current gauges and counters.
func (m *Machine) Stats() Stats {
	s := m.stats
	s.Session, s.CachedPages, s.CacheBytes, s.Leases, s.DirtyBytes = m.id, len(m.pages), m.cacheBytes, len(m.leased), m.dirtyBytes
	return s
}

func (m *Machine) emit(e Event) { m.out.Events = append(m.out.Events, e) }

func (m *Machine) reportDamage(key string) { m.emit(Event{Kind: ObjectDamaged, Key: key}) }
