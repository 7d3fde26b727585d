package coded

import (
	"cmp"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mutant"
)

// If a group of a wide code is down, late or refuses its shard, the write takes these steps:
//
//  1. Send full copies to m+1 groups, on as many machines as possible. The other groups get their shards.
//  2. Whenever one of those groups fails or is late, send a full copy to one more group.
//  3. Succeed once m+1 groups hold a full copy, and a quorum holds the chunk in any form. Listings, repair and moves
//     rely on that quorum to find the chunk.
//  4. Ask for a hint for each group that lacks the chunk.
//
// If step 3 has become impossible, an ordinary write of full copies follows, which reports the replicas' errors.

// outage is the state of these steps under one layout.
type outage struct {
	asked   []foci.Group // asked lists the groups that have been sent a full copy.
	holders []foci.Group // holders lists the groups that have acknowledged a full copy.
	failed  []foci.Group // failed lists the groups for which a request has failed.
	late    []foci.Group // late lists the groups that are down or were late. They are the last choice for a full copy.
	extra   int          // extra is the number of additional full copies that are sent to make up for late groups.
}

// neededCopies returns how many full copies are needed to tolerate the same failures as the code.
func (w *shardWrite) neededCopies() int {
	parity := int(w.Config().Plan.Erasure.Code.Parity)
	if mutant.On(mutant.WideAckedByFewerCopies) {
		return parity
	}
	return parity + 1
}

// neededAcks returns how many groups must hold the chunk in any form.
func (w *shardWrite) neededAcks() int {
	if mutant.On(mutant.WideAckedByMinority) {
		return 1
	}
	n := len(w.Config().Plan.Groups)
	return max(foci.Quorum.Need(n), w.Config().Level.Need(n))
}

func (w *shardWrite) hasSpareCopies() bool {
	return w.outage != nil && len(w.outage.holders) >= w.neededCopies()
}

func (w *shardWrite) beginOutage() *outage {
	if w.outage == nil {
		w.outage = &outage{late: slices.Clone(w.situation.Down)}
	}
	return w.outage
}

// bypassFailed continues without a group whose request has failed.
func (w *shardWrite) bypassFailed(now time.Duration, g foci.Group) {
	o := w.beginOutage()
	o.failed = append(o.failed, g)
	w.advanceOutage(now)
}

// bypassLate continues without the groups that have not responded. If full copies are under way, it sends only one more
// copy, because all disks may be overloaded.
func (w *shardWrite) bypassLate(now time.Duration) {
	if w.outage != nil {
		w.outage.extra++
	}
	o := w.beginOutage()
	o.late = append(o.late, w.Silent()...)
	w.advanceOutage(now)
}

func (w *shardWrite) advanceOutage(now time.Duration) {
	o, groups := w.outage, w.Config().Plan.Groups
	canAck := func(g foci.Group) bool { return slices.Contains(w.acked, g) || !slices.Contains(o.failed, g) }
	canHold := func(g foci.Group) bool { return slices.Contains(o.holders, g) || !slices.Contains(o.failed, g) }
	switch {
	case w.hasSpareCopies() && len(w.acked) >= w.neededAcks():
		w.Finish(nil)
		w.hintMissed()
	case len(filter(groups, canAck)) < w.neededAcks(), len(filter(w.Config().Plan.Erasure.Groups, canHold)) < w.neededCopies():
		w.Finish(errNotCoded)
	case w.hasSpareCopies(): // Only shards are missing.
		w.WakeAt(0)
	default:
		w.sendCopies()
		if len(w.acked) >= foci.Quorum.Need(len(groups)) {
			w.awaitLate(now)
		}
	}
}

// sendCopies sends full copies until enough of them are stored or under way.
func (w *shardWrite) sendCopies() {
	o := w.beginOutage()
	works := func(g foci.Group) bool { return !slices.Contains(o.failed, g) }
	for {
		chosen := filter(o.asked, works)
		free := filter(w.Config().Plan.Erasure.CopyOrder(&w.full.Entry), func(g foci.Group) bool { return works(g) && !slices.Contains(o.asked, g) })
		if len(chosen) >= w.neededCopies()+o.extra || len(free) == 0 {
			return
		}
		g := slices.MinFunc(free, func(a, b foci.Group) int { return cmp.Compare(w.copyCost(a, chosen), w.copyCost(b, chosen)) })
		o.asked = append(o.asked, g)
		w.store(g, w.fullCopy())
	}
}

// copyCost ranks a group for the next full copy. The best group is not late, and its machine has the fewest of the chosen groups.
func (w *shardWrite) copyCost(g foci.Group, chosen []foci.Group) (cost int) {
	if slices.Contains(w.outage.late, g) {
		cost = foci.MaxGroups
	}
	if machineOf := w.situation.MachineOf; machineOf != nil {
		cost += len(filter(chosen, func(other foci.Group) bool { return machineOf(other) == machineOf(g) }))
	}
	return cost
}

// hintMissed requests a hint for each group that lacks the chunk, preferably from a group with a shard. A group with a
// shard delivers the hint as a stub, so the receiver ends up storing only its own shard.
func (w *shardWrite) hintMissed() {
	o := w.outage
	holders := slices.Concat(filter(w.acked, func(g foci.Group) bool { return !slices.Contains(o.asked, g) }), o.holders)
	for _, g := range w.Config().Plan.Groups {
		if !slices.Contains(w.acked, g) {
			w.Hint(w.full.ID, w.full.Version, g, holders)
		}
	}
}

func filter(groups []foci.Group, keep func(foci.Group) bool) []foci.Group {
	return slices.DeleteFunc(slices.Clone(groups), func(g foci.Group) bool { return !keep(g) })
}
