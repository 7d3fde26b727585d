package sim

import (
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/testing/check"
)

// regroupAmbush scripts the worst case for a change of groups:
//
//  1. A put is acknowledged, often by a bare quorum.
//  2. A second write reaches only a minority.
//  3. A swap collects promises from the other groups, which rule the second write out. The swap's process pauses,
//     sometimes after its record has reached a minority.
//  4. A change of groups runs for a few stages, and may copy the second write to a quorum.
//  5. A disk may be lost or a range may move, and the second write may continue.
//  6. Clients read the object, the swap resumes, and a client reads again.
type regroupAmbush struct {
	*cluster
	id              foci.ID
	writer, swapper *client
	minority        []foci.Group // minority lists the groups that the second write reaches.
	hidden          []foci.Group // hidden lists the groups that receive no requests for the object.
	writerHeld      bool         // writerHeld reports that the writer's records reach only the minority.
	swapperHeld     bool         // swapperHeld reports that the swapper's records reach only the groups in the early field.
	early           []foci.Group
	slowPages       bool     // slowPages reports that read repairs get their pages late.
	writes, swaps   []func() // The functions in the writes and swaps fields send the messages that were held.
}

// runRegroupAmbushes runs one ambush after another, and then starts the random faults.
func (c *cluster) runRegroupAmbushes() {
	c.ambush.key, c.regrouping.ambush, c.regrouping.pauseAt = "", nil, 0
	if c.faultsEnded || c.Now > runTime {
		c.injectFaults()
		return
	}
	key, who := c.keys[c.Rand.IntN(len(c.keys))], c.Rand.Perm(len(c.clients))
	a := &regroupAmbush{cluster: c, id: objectID(key), writer: c.clients[who[0]], swapper: c.clients[who[1]], slowPages: c.Chance(0.3)}
	c.ambush.key, c.ambush.quiet, c.regrouping.ambush = key, true, a
	c.Loss, c.Slow, c.slowSyncRate = 0, 0, 0 // The swap must resume before its deadline.
	reader, other, write, anySize := c.clients[who[2]], c.clients[who[3]], check.Put, c.Chance(0.2)
	if key == "ledger" && c.Chance(0.5) {
		write = check.Append
	}
	c.runSteps(
		step{2 * time.Second, func() {}, func() bool { return anySize || a.reachOddSet() }},
		now(func() { a.minority, a.hidden = a.drawMinority(), a.drawMinority() }),
		a.operation(other, check.Put, nil),
		a.operation(other, check.Get, nil), // The swap expects the content that this get returns.
		now(func() { a.hidden, a.writerHeld = nil, true }),
		a.operation(a.writer, write, &a.writes),
		now(a.holdSwapper),
		a.operation(a.swapper, check.Swap, &a.swaps),
		now(func() { a.hidden = nil }),
		c.runStages(1500*time.Millisecond, a.drawTarget),
		step{500 * time.Millisecond, a.replaceBackend, func() bool { return c.pushLayout(rangeOf(a.id)) && c.lostDirectories() == 0 }},
		step{c.UpTo(100 * time.Millisecond), a.endWriter, nil},
		a.operation(reader, check.Get, nil),
		a.operation(other, check.Get, nil),
		step{100 * time.Millisecond, func() { a.swapperHeld = false; release(&a.swaps) }, nil},
		a.operation(reader, check.Get, nil),
		now(c.runRegroupAmbushes),
	)
}

// now returns a step that calls f and does not wait.
func now(f func()) step { return step{begin: f} }

// operation returns a step that runs an operation until it ends, or until one of its messages is held in the given
// list.
func (a *regroupAmbush) operation(cl *client, what check.Action, held *[]func()) step {
	ended := false
	return step{200 * time.Millisecond, func() {
		if ended = a.faultsEnded; !ended {
			cl.adoptNewest()
			cl.act(what, a.ambush.key, foci.Quorum, func() { ended = true })
		}
	}, func() bool { return ended || held != nil && len(*held) > 0 }}
}

// reachOddSet reports whether the bucket is on three or five groups. If not, it may start a change to three groups.
func (a *regroupAmbush) reachOddSet() bool {
	l := a.layouts[a.epoch]
	if a.faultsEnded || len(l.set) == 3 || len(l.set) == 5 {
		return true
	}
	if target := a.drawSet(); l.regroup == nil && len(target) == 3 {
		a.changeGroups(target, a.regrouping.dead)
	}
	return false
}

// drawMinority picks as many groups as a quorum can omit.
func (a *regroupAmbush) drawMinority() (some []foci.Group) {
	set := a.members()
	for _, i := range a.Rand.Perm(len(set))[foci.Quorum.Need(len(set)):] {
		some = append(some, set[i])
	}
	return some
}

// drawTarget often picks the groups that hold the second write, so that the swap's promises leave with the other groups.
func (a *regroupAmbush) drawTarget() []foci.Group {
	if len(a.minority) == 0 || len(a.regrouping.dead) > 0 || a.Chance(0.55) {
		return a.drawSet()
	}
	return slices.Sorted(slices.Values(a.minority))
}

// holdSwapper hides the second write from the swap, and keeps the swap's record from reaching a quorum.
func (a *regroupAmbush) holdSwapper() {
	if a.hidden, a.swapperHeld = a.minority, true; a.Chance(0.4) {
		a.early = a.drawMinority()
	}
}

// replaceBackend sometimes wipes the directory of one of the object's owners, or moves the object's range.
func (a *regroupAmbush) replaceBackend() {
	i := a.Rand.IntN(len(a.members()))
	switch n, k := a.owners(rangeOf(a.id))[i], a.Rand.IntN(6); {
	case k < 2 && n.up && a.mayBeEmptied():
		n.crash(0)
		n.loseDirectory()
		n.start()
	case k == 2 && !a.faultsEnded:
		a.beginMove(rangeOf(a.id), a.members()[i], a.Rand.IntN(len(a.nodes)), false)
	}
}

// endWriter kills the writer, or lets its write reach the groups that have joined since the swap got its promises.
func (a *regroupAmbush) endWriter() {
	if a.writerHeld = false; a.faultsEnded || a.Chance(0.3) {
		release(&a.writes)
		return
	}
	a.writer.restartProcess()
}

// hold returns a function that delays or drops a client's message, or nil if the ambush leaves the message alone.
func (a *regroupAmbush) hold(from *client, m wire.Aimed) func(send func()) {
	if m.About() != a.id || !m.Aim().Backend.IsZero() {
		return nil
	}
	f, isFetch := m.(*wire.Fetch)
	isPage := isFetch && from.host == nil && isRepairPage(f)
	switch _, isStore := m.(*wire.Store); {
	case isStore && from == a.swapper && a.swapperHeld && !slices.Contains(a.early, m.Aim().Group):
		return func(send func()) { a.swaps = append(a.swaps, send) }
	case isStore && from == a.writer && a.writerHeld && !slices.Contains(a.minority, m.Aim().Group):
		return func(send func()) { a.writes = append(a.writes, send) }
	case isPage && a.slowPages && a.stagePaused(): // The paused merge runs between a reader's version query and its repair.
		a.regrouping.pauseWork = false
		return func(send func()) { a.After(70*time.Millisecond, send) }
	case slices.Contains(a.hidden, m.Aim().Group):
		return func(func()) {}
	}
	return nil
}

// runStages returns a step that takes changes of groups through a few stages. The last stage then pauses, before or
// after its work, until the ambush ends.
func (c *cluster) runStages(timeout time.Duration, drawTarget func() []foci.Group) step {
	r := &c.regrouping
	return step{timeout, func() {
		r.pauseAt, r.pauseWork = r.stages+1+c.Rand.IntN(4+8*c.Rand.IntN(2)), c.Chance(0.5)
	}, func() bool {
		reached := c.faultsEnded || r.stages >= r.pauseAt
		if !reached && c.layouts[c.epoch].regroup == nil {
			c.changeGroups(drawTarget(), r.dead)
		}
		return reached
	}}
}

// stagePaused reports whether an ambush keeps the current stage from ending.
func (c *cluster) stagePaused() bool {
	r := &c.regrouping
	return r.pauseAt != 0 && r.stages >= r.pauseAt && c.ambush.key != "" && !c.faultsEnded
}

// isRepairPage reports whether a request has the form in which read repair asks for a page of a log.
func isRepairPage(f *wire.Fetch) bool {
	return f.Backend.IsZero() && f.MaxBytes == 0 && !f.To.IsZero() && f.Limit == wire.MaxFetchEntries
}
