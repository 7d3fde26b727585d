package sim

import (
	"fmt"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/healplan"
	production "github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/healing"
	"github.com/foci-store/foci/internal/testing/sim/engine"
)

const (
	groupBytes  = 1e12 // groupBytes is the size of the data in each group. The simulated records take no space.
	noDirectory = -1   // noDirectory is the generation of a disk without data.
)

// host is a machine with one production node.
type host struct {
	index  int
	id     foci.NodeID
	name   string
	drives []*drive
	up     bool
	side   int        // side is the host's side of a partition, and 0 if there is none.
	epoch  foci.Epoch // epoch is the epoch of the newest layout that the host knows.
	faults int        // faults counts the host's failures, so that an earlier timer does not end a later failure.

	maintainedUntil time.Duration // maintainedUntil is the earliest time at which the host's maintenance may expire.
	absence         tally

	// These fields are used only while the host is a keeper.
	decider     *healplan.Decider
	startedAt   time.Duration // startedAt is the origin of the host's monotonic clock.
	clockRate   float64
	pausedUntil time.Duration
	heard       [maxNodes]int         // heard holds, by host, the index of the last sample that the keeper has received.
	seen        *healplan.Observation // seen is the input of the last step.
	waits       []healing.Wait        // waits holds the waits of the last step.
}

// String returns the host's name.
func (k *host) String() string { return k.name }

// bay is the place of one disk in a host, and the disk that is mounted there.
type bay struct {
	host     *host
	backends []*drive // backends holds the main backend, and then all extra backends that the bay has ever had.

	attached   bool // attached reports that a working disk is mounted.
	isBroken   bool // isBroken reports that the disk will never work again.
	isFailing  bool // isFailing reports that the disk produces errors.
	wasRemoved bool // wasRemoved reports that an operator has begun to remove the disk.
	mayLower   bool // mayLower reports that the operator has accepted a lower tolerance for the removal.
	successors int  // successors counts the disks that the operator has added so that this disk can leave.
	faults     int  // faults is like [host.faults].

	capacity float64
	foreign  float64 // foreign is the number of bytes that other programs occupy.
}

func (b *bay) main() *drive { return b.backends[0] }

// drive is one backend on the disk of a bay.
type drive struct {
	*node
	*bay
	at       engine.Endpoint
	group    foci.Group
	backend  foci.BackendID
	since    foci.Epoch         // since is the epoch that added the backend, and 0 for the first backends.
	placedAt [ranges]foci.Epoch // placedAt holds the epoch at which the backend got a range of a new, empty group.

	isBlank   bool // isBlank reports that the disk has never had a directory of the backend.
	isDamaged bool // isDamaged reports that a working disk has lost the directory of this extra backend.
	nextBirth int  // nextBirth is the generation that an empty disk offers.

	work      backgroundWork
	expanded  [ranges]foci.Epoch // expanded holds the epoch at which the coder last found no shard to expand.
	refusedAt foci.Epoch         // refusedAt is the epoch of the last layout that did not let the move switch.
	proposing bool

	driveHistory
}

// backgroundWork models the time that one stage of a move needs to copy the tokens that have no simulated objects.
type backgroundWork struct {
	began, switched foci.Epoch
	from, until     time.Duration
}

// String describes the drive for the trace.
func (d *drive) String() string {
	return fmt.Sprintf("backend %s, disk %s, group %d, %s", d.backend.Short(), d.main().backend.Short(), d.group, d.host.name)
}

// drawCapacity picks the size of a disk in a group of n disks. Most disks have room for all data of the group.
func (h *healingRun) drawCapacity(n int) float64 {
	if h.Chance(0.2) {
		return groupBytes / float64(n) * (1.15 + h.Rand.Float64())
	}
	return 2 * groupBytes
}

// storedBytes returns the space that the backend occupies under a layout.
func (d *drive) storedBytes(l *layout) float64 {
	progress := 0.0
	switch m := l.full.MoveTo(d.backend); {
	case m == nil:
	case m.Switched > m.Began:
		progress = 1
	case m.Began == d.work.began:
		progress = min(1, float64(d.Now-d.work.from)/float64(d.work.until-d.work.from))
	}
	share := &l.shares[d.at]
	return d.healing.groupBytes * (share.kept + progress*share.incoming)
}

// usedBytes returns the space that the backends with a directory occupy on the disk.
func (b *bay) usedBytes(l *layout, s *sample) (sum float64) {
	for _, d := range b.backends {
		if !d.dead && s.drives[d.at].nextBirth == 0 {
			sum += d.storedBytes(l)
		}
	}
	return sum
}

// checkSpace returns an error if the node's disk is full.
func (n *node) checkSpace() error {
	if d := n.drive; d == nil || d.foreign < d.capacity {
		return nil
	}
	n.Healing.WritesRefused++
	return &foci.Error{Kind: foci.NotReady, Err: foci.ErrNoSpace}
}

// mayOpen reports whether the backend can run.
func (d *drive) mayOpen() bool {
	return d.host.up && d.attached && d.layouts[d.host.epoch].generations[d.at] == d.generation
}

// open starts the backend if possible. An empty disk gets a new generation to offer.
func (d *drive) open() {
	if d.generation == noDirectory {
		d.healing.births++
		d.nextBirth = d.healing.births
	} else if !d.up {
		d.start()
	}
}

func (d *drive) close() { d.crash(d.unsyncedKept()) }

// erase deletes the disk's content.
func (d *drive) erase() {
	d.close()
	d.disk, d.backup, d.epoch, d.generation = newStore(d.mutant), nil, 0, noDirectory
	d.inSync, d.work = [ranges]bool{}, backgroundWork{}
	clear(d.hints.stored)
}

// follow applies the host's layout to one backend, as a production node does.
func (d *drive) follow() {
	if d.dead || d.host.epoch < d.since {
		return
	}
	l := d.layouts[d.host.epoch]
	switch listed, isVacant := l.generations[d.at], l.full.IsVacant(d.backend); {
	case listed == notListed && !isVacant: // The backend has left for good.
		d.shutDown()
	case !d.attached:
	case d.generation == noDirectory:
		if listed == d.nextBirth && (d == d.main() || d.main().mayOpen()) {
			d.generation, d.isBlank = listed, false
			d.beginAt(d.host.epoch)
			d.start()
		}
	case isVacant:
		d.healing.checkErasure(d)
		d.erase()
		d.open()
	case listed != d.generation:
		d.close()
	case d.proc.Inc == 0:
		d.start()
	case d.up:
		d.adopt(d.host.epoch)
		d.proposeProgress()
	}
}

// shutDown stops the backend for the rest of the run.
func (d *drive) shutDown() {
	if !d.dead {
		d.erase()
		d.dead = true
	}
}

// holdsRemovedObject reports whether the disk would serve an object whose tombstone the other replicas have destroyed.
func (d *drive) holdsRemovedObject() bool {
	return slices.ContainsFunc(d.objectKeys(), func(key string) bool {
		id := objectID(key)
		return d.holdsContent(id) && d.disk.log(id).ReplicaState().Newest.Less(d.destroyedTombstone[id])
	})
}

func (d *drive) holdsContent(id foci.ID) bool {
	state := d.disk.log(id).ReplicaState()
	return state.Count > 0 && !state.BaseOp.IsTombstone()
}

// proposeProgress proposes the next step of the backend's move, change of groups or conversion, if all simulated token
// ranges of the backend are ready for that step.
func (d *drive) proposeProgress() {
	if d.proposing || !d.up || d.directoryLost() {
		return
	}
	l := d.layouts[d.epoch]
	edited, what := d.nextStep(l)
	if edited == nil {
		return
	}
	d.proposing = true
	isRescue := d.needsReturnedDisk(l)
	d.healing.propose(d.host, edited, what, d, func(committed bool) {
		d.proposing = false
		d.fetchLayout(10 * time.Millisecond)
		if committed {
			d.healing.noteProgress(d, l, isRescue)
		}
	})
}

// nextStep returns the layout that records the backend's progress, or nil.
func (d *drive) nextStep(l *layout) (edited *production.Layout, what string) {
	s := l.full
	b, m := s.Backend(d.backend), s.MoveTo(d.backend)
	everyOwnedRange := func(isDone func(tokenRange int) bool) bool {
		for tokenRange := range ranges {
			if l.groupOf(d.at, tokenRange) != 0 && !isDone(tokenRange) {
				return false
			}
		}
		return true
	}
	switch { // A refused edit is repeated later.
	case m != nil && !d.hasCopied(l, m):
	case m != nil && m.Switched == 0:
		if d.refusedAt != s.Epoch {
			edited, _ = s.EditMoves().SwitchMove(d.backend)
		}
		if edited == nil {
			d.refusedAt = s.Epoch
		}
		return edited, "switch"
	case m != nil:
		edited, _ = s.EditMoves().FinishMove(d.backend, birthOf(d.generation))
		return edited, "end of the move"
	case s.HasRegroupWork(b) && (l.regroup == nil || everyOwnedRange(d.hasRegrouped)): // The change may concern only other buckets.
		edited, _ = s.EditGroups().FinishRegroupWork(d.backend)
		return edited, "end of a stage"
	case s.MustConvert(d.healing.subject, b) && everyOwnedRange(func(i int) bool { return d.expanded[i] == d.epoch }):
		edited, _ = s.EditErasure().FinishConversion(d.healing.subject, d.backend)
		return edited, "end of the expansion"
	}
	return nil, ""
}

func (d *drive) hasRegrouped(tokenRange int) bool {
	t := d.tasks[tokenRange]
	return t != nil && t.current() && t.isDone
}

// hasCopied reports whether the current stage of a move is complete.
func (d *drive) hasCopied(l *layout, m *production.Move) bool {
	if d.work.began != m.Began || d.work.switched != m.Switched {
		duration := d.Between(time.Millisecond, 300*time.Millisecond)
		if d.faultsEnded || d.healing.placing != nil && d.Chance(0.7) { // Be quick, because the planner needs many moves in a row.
			duration /= 10
		}
		d.work = backgroundWork{began: m.Began, switched: m.Switched, from: d.Now, until: d.Now + duration}
	}
	for tokenRange, running := range d.movers {
		if l.moveTo(d.at, tokenRange) != nil && (running == nil || !running.current() || !running.isReady) {
			return false
		}
	}
	return d.Now >= d.work.until && d.healing.canFinish(l, m, d.reaches)
}

// reaches reports whether the backend can pull from a source.
func (d *drive) reaches(source *drive) bool {
	return source.sample().state == healing.Serving && source.host.side == d.host.side
}

// needsReturnedDisk reports whether the backend's merge depends on a disk that healing had found absent.
func (d *drive) needsReturnedDisk(l *layout) bool {
	m := l.full.MoveTo(d.backend)
	return m != nil && m.Switched != 0 && !d.healing.canFinish(l, m, func(source *drive) bool {
		v := l.full.VacancyOf(source.backend)
		hasReturned := source.group == d.group && v != nil && v.State == production.Draining && v.Cause != production.DiskFailing
		return !hasReturned && source.generation != noDirectory
	})
}
