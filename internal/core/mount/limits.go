package mount

import (
	"errors"
	"time"

	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// The limits of [Config.Limited].
const (
	// maxRetained limits the estimated memory for other sessions, their recovery, and one list of garbage.
	maxRetained = 128 << 20
	// maxSteps limits the work per minute in loops whose cost is the product of two stored sizes. A step compares or
	// moves one element of a list.
	maxSteps = 1 << 32
	// Once maxTasks tasks exist, inParallel starts no more, so that nested calls do not multiply the number of tasks.
	maxTasks = 48
)

// The estimated bytes of memory for a decoded row or item of garbage, and for the state of a page, a slot or a peer.
const itemCost, stateCost = 64, 512

// The panic values of a machine that has exceeded a limit.
var (
	errMemory = errors.New("the stored objects need too much memory")
	errSteps  = errors.New("the stored objects need too much CPU time")
)

// limits bounds the resources that stored objects can make a machine use. The zero value sets no limits.
type limits struct {
	enabled  bool
	retained int64
	steps    int64
	minute   time.Duration // minute is the start of the minute to which steps belongs.
}

// requireRoom checks that the given bytes fit within the memory limit, in addition to the retained memory.
func (l *limits) requireRoom(bytes int) {
	if l.enabled && l.retained+int64(bytes) > maxRetained {
		panic(errMemory)
	}
}

// retain charges the given bytes to the memory limit for the rest of the machine's life.
func (l *limits) retain(bytes int) {
	l.requireRoom(bytes)
	l.retained += int64(bytes)
}

// retainSlot counts a slot with the given encoded size.
func (l *limits) retainSlot(s *fsformat.Slot, size int) {
	l.retain(size + stateCost + itemCost*(s.Delayed.Len()+s.Due.Len()))
	for _, c := range s.Changes {
		l.retain(stateCost + itemCost*(len(c.Rows)+len(c.Patches)+len(c.Parts)))
	}
}

// spend charges the given passes over a list to the step limit. Call it before the passes run.
func (l *limits) spend(passes, length int) {
	if l.steps += int64(passes) * int64(length); l.enabled && l.steps > maxSteps {
		panic(errSteps)
	}
}

// renew resets the steps once per minute.
func (l *limits) renew(now time.Duration) {
	if now-l.minute >= time.Minute {
		l.minute, l.steps = now, 0
	}
}
