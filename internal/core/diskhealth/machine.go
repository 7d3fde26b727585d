package diskhealth

import "time"

// These limits are in ticks.
const (
	// Patience is how long a call may be in flight on a disk that shows no progress.
	Patience = 20
	// Ceiling is how long a call may be in flight on a disk that completes other calls.
	Ceiling = 6 * Patience
	// probeAfter is how long a disk may go without a sync before it is probed.
	probeAfter = 4
	// minDiskWait is the minimum age at which a call has certainly waited for the disk. A younger read or
	// write may have been served by the page cache, which works even when the disk is hung.
	minDiskWait = 2
)

// These times apply to a disk that may sleep; see [Machine.AllowSleep].
const (
	// sleepAfter is how long the probes continue after the disk was last used.
	sleepAfter = 15 * time.Second
	// spinUp is added to the patience for the calls that wake a disk.
	spinUp = 25 * time.Second
	// sleepProbe is the time between two probes of a sleeping disk.
	sleepProbe = 24 * time.Hour
)

// Op is a kind of I/O call.
type Op uint8

// These are the kinds of I/O calls.
const (
	Read  Op = iota // reads content or metadata
	Write           // changes content or metadata
	Sync            // makes changes durable
)

// String returns "read", "write" or "sync".
func (o Op) String() string { return [...]string{"read", "write", "sync"}[o] }

// Call is an I/O call.
type Call struct {
	Op   Op
	Path string
	// IsProbe reports that the call belongs to a probe, and so does not keep the disk awake.
	IsProbe bool
	// Began is the start of the call. Only [Service] uses it.
	Began time.Duration
}

// Verdict is the state of a disk at a tick.
type Verdict struct {
	// Hung reports whether the disk is hung.
	Hung bool
	// Stuck is the oldest call that makes the disk hung, and Ticks is its age.
	Stuck Call
	Ticks int64
	// Probe asks the caller to probe the disk.
	Probe bool
	// Wakes reports that a call is waiting for the sleeping disk. The caller wakes the host's other disks, so that a
	// request does not wait for one disk after the other.
	Wakes bool
}

// Machine tracks the calls of one disk. The zero value is ready for use.
type Machine struct {
	calls Pending[Call]

	// These fields hold the tick at which each kind of event last occurred.
	synced        int64
	readProgress  int64
	writeProgress int64
	hungAt        int64 // 0 while the disk is not hung
	used          int64 // used is the tick of the last use: a sync other than a probe's, or a call that waited for the disk.

	tick     time.Duration // tick is the argument of AllowSleep.
	mustWake bool          // mustWake asks for one probe of the sleeping disk.
	hasRead  bool          // hasRead reports that a read has returned since the last tick.
}

// AllowSleep lets an unused disk spin down, by probing it only once a day. The argument is the time between two calls
// of Tick. An argument of zero keeps the disk awake.
func (m *Machine) AllowSleep(tick time.Duration) { m.tick = tick }

// Wake asks for a probe if the disk sleeps.
func (m *Machine) Wake() { m.mustWake = m.Sleeps() }

// Sleeps reports whether the disk may have spun down.
func (m *Machine) Sleeps() bool { return m.since(m.used) >= sleepAfter && m.hungAt == 0 }

func (m *Machine) since(tick int64) time.Duration { return time.Duration(m.calls.now-tick) * m.tick }

// Begin records the start of a call. The caller passes the ticket to End.
func (m *Machine) Begin(c Call) Ticket { return m.calls.Add(c) }

// End records that a call has returned, and returns the call.
//
// A completed read never counts as write progress, because a frozen file system still serves reads.
// A quick sync counts as write progress only: it does not show that the disk is busy enough to
// delay a read.
func (m *Machine) End(t Ticket) Call {
	c, age := m.calls.Remove(t)
	now := m.calls.now
	m.hasRead = m.hasRead || c.Op == Read && !c.IsProbe
	if c.Op == Sync && !c.IsProbe || age >= minDiskWait {
		if m.Sleeps() { // The other calls have waited for the disk to spin up too.
			m.readProgress, m.writeProgress = now, now
		}
		m.used = now
	}
	if c.Op == Sync {
		m.synced, m.writeProgress, m.mustWake = now, now, false
	}
	if age >= minDiskWait {
		m.readProgress = now
		if c.Op != Read {
			m.writeProgress = now
		}
	}
	return c
}

// Tick advances the time by one tick and returns the state of the disk.
func (m *Machine) Tick() Verdict {
	m.calls.Tick()
	now := m.calls.now
	var v Verdict
	sleeps, waits, isReading := m.Sleeps(), false, m.hasRead
	m.hasRead = false
	for c, age := range m.calls.All() {
		waits, isReading = waits || age >= minDiskWait, isReading || c.Op == Read
		beganAsleep := m.since(m.used)-m.since(now-age) >= sleepAfter
		if sleeps && beganAsleep && m.since(now-age) < spinUp+Patience*m.tick {
			continue
		}
		stillStuck := now-age < m.hungAt
		if (stillStuck || m.overdue(c.Op, age)) && age > v.Ticks {
			v = Verdict{Hung: true, Stuck: *c, Ticks: age}
		}
	}
	switch {
	case !v.Hung:
		m.hungAt = 0
	case m.hungAt == 0:
		m.hungAt = now
	}
	v.Probe, v.Wakes = now-m.synced >= probeAfter, sleeps && waits
	switch {
	case sleeps:
		v.Probe = m.mustWake || m.since(m.synced) >= sleepProbe
	case m.tick > 0 && isReading && !v.Hung: // The read itself tests the disk, and a probe would cost it seeks and flushes.
		v.Probe = false
	}
	return v
}

// overdue reports whether a call of this age makes the disk hung.
func (m *Machine) overdue(op Op, age int64) bool {
	progress := m.writeProgress
	if op == Read {
		progress = m.readProgress
	}
	return age >= Ceiling || age >= Patience && m.calls.now-progress >= Patience
}
