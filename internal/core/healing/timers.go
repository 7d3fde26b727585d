package healing

import (
	"maps"
	"time"

	"github.com/foci-store/foci"
)

// maxStep is the longest time between two steps that counts towards a delay. A process that was suspended has not
// observed anything meanwhile.
const maxStep = time.Minute

// condition is the result of one observation.
type condition uint8

const (
	unobserved condition = iota
	good
	bad
)

// timer measures how long a node or a disk has been failing, and how long it has been working. Short recoveries do not
// reset the time of failure, so a disk that flaps is eventually rebuilt.
type timer struct {
	last    condition
	failed  time.Duration // failed is the sum of the recent periods of failure.
	working time.Duration // working is the time since the last failure or gap in the observations.
}

// observe counts the elapsed time if the condition has not changed. A series of failures ends when the node or disk has
// worked for the duration in the forget argument.
func (t *timer) observe(c condition, elapsed, forget time.Duration) {
	switch {
	case c != t.last:
		t.last, t.working = c, 0
	case c == bad:
		t.failed += elapsed
	case c == good:
		t.working += elapsed
	}
	if t.working >= forget {
		t.failed = 0
	}
}

// diskTimers holds the timers of one disk generation of a backend.
type diskTimers struct {
	timer
	birth   foci.Birth
	failing timer         // failing measures how long the disk has been producing errors.
	served  time.Duration // served is how long the backend has served since it got its ranges back.
	// fullUntil is the time until which the backend gets no ranges, because a move of healing has filled it.
	fullUntil time.Duration
	fullSize  int64         // fullSize is the size that the disk had when the move filled it.
	progress  string        // progress is the last value of [Disk.Progress].
	stalled   time.Duration // stalled is how long a recovery has made no progress.
	held      time.Duration // held is how long the move to the backend has been held.
}

// maintenanceTimer holds the time at which a maintenance entry expires.
type maintenanceTimer struct {
	since foci.Epoch
	end   time.Duration
}

// observe advances all timers, and drops the timers of the nodes and backends that have left the layout.
func (m *Machine) observe(now time.Duration, c *Cluster) {
	elapsed, forget := min(max(now-m.now, 0), maxStep), c.Policy.DiskDelay
	m.now = now
	nodes := make(map[foci.NodeID]*timer, len(c.Nodes))
	for _, n := range c.Nodes {
		t := m.nodes[n.ID]
		if t == nil || n.AwaitsUpgrade { // The restart that upgrades the node gets the full delay.
			t = new(timer)
		}
		t.observe(conditionOf(n.IsUp, !n.IsUp), elapsed, forget)
		nodes[n.ID] = t
	}
	disks := make(map[foci.BackendID]*diskTimers, len(c.Backends))
	for _, b := range c.Backends {
		t := m.disks[b.ID]
		if t == nil || t.birth != b.Birth {
			t = &diskTimers{birth: b.Birth}
		}
		t.observeRecovery(&b.Disk, elapsed, c.Policy.NodeDelay)
		t.observeDisk(b, elapsed, forget)
		disks[b.ID] = t
	}
	m.nodes, m.disks = nodes, disks
	for _, b := range c.Backends {
		// Treat a disk that cannot open a new extra backend as full, because its next extra backend would fail too.
		isUnfit := b.isExtra() && !b.HasRanges && b.isHealingTarget() && b.Main.Disk.State == Serving && disks[b.ID].failed >= forget
		if isUnfit || b.isFull(c.Policy.Margin) {
			until := now + fullPenalty*c.Policy.DiskDelay
			disks[b.ID].fullUntil, disks[b.disk().ID].fullUntil = until, until
			disks[b.disk().ID].fullSize = b.disk().Disk.Total
		}
	}
}

// observeRecovery marks a disk as failed if its recovery has made no progress for the given time.
func (t *diskTimers) observeRecovery(d *Disk, elapsed, patience time.Duration) {
	if d.State != Recovering || d.Progress == "" || d.Progress != t.progress {
		t.progress, t.stalled = d.Progress, 0
		return
	}
	t.stalled += elapsed
	if t.stalled >= patience {
		d.State = Failed
	}
}

func (t *diskTimers) observeDisk(b *Backend, elapsed, forget time.Duration) {
	d := &b.Disk
	works := d.State == Serving || d.State == Recovering || b.Stage == Vacant && (b.IsEmpty() || d.State == Kept)
	t.observe(conditionOf(works, b.hasFailedDisk()), elapsed, forget)
	t.failing.observe(conditionOf(works && !d.IsFailing, d.IsFailing), elapsed, forget)
	if b.IsPlanned && d.State == Serving && max(d.Total-t.fullSize, t.fullSize-d.Total) > t.fullSize/notableResize {
		t.fullUntil = 0
	}
	t.held += elapsed
	if b.Move == nil || !b.Move.IsHeld {
		t.held = 0
	}
	switch {
	case b.Stage != Filled:
		t.served = 0
	case d.State == Serving:
		t.served += elapsed
	}
}

func conditionOf(isGood, isBad bool) condition {
	switch {
	case isBad:
		return bad
	case isGood:
		return good
	}
	return unobserved
}

// isFull reports whether a move of healing has filled a backend up to the margin.
func (b *Backend) isFull(margin int) bool {
	return b.isHealingTarget() && b.Disk.State == Serving && b.Disk.Spare(margin) < 0
}

// restartDelays restarts the delay of every failure from the beginning.
func (m *Machine) restartDelays() {
	for _, t := range m.nodes {
		t.failed = 0
	}
	for _, t := range m.disks {
		t.failed = 0
	}
}

// remainingMaintenance returns the entries with the time that is left. The time of an entry starts when this process
// first sees the entry, so a maintenance can end late but never early.
func (m *Machine) remainingMaintenance(entries []Maintenance) (remaining []Maintenance) {
	former := maps.Clone(m.maintenance)
	clear(m.maintenance)
	for _, e := range entries {
		t := maintenanceTimer{since: e.Since, end: m.now + e.Left}
		if old := former[e.Node]; old.since == e.Since {
			t.end = min(t.end, old.end)
		}
		m.maintenance[e.Node] = t
		e.Left = max(t.end-m.now, 0)
		remaining = append(remaining, e)
	}
	return remaining
}
