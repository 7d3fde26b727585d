package mount

import (
	"time"

	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// turn lets mounts that change the same directory pass all of its leases on together. Every change needs the
// directory's first page and one leaf. If each page moved on its own, a mount would lose the first page while it
// collects the leaves, and would make only a few changes per lease.
//
//  1. A turn begins when a mount leases a directory's first page again after a recall, provided that another mount has
//     leased the page in between. Readers take no leases, so they cause no turns.
//  2. During the turn, recalls of the directory's pages wait. A mount that keeps changing the directory leases the
//     remaining leaves in parallel.
//  3. Turns are timed in units called pauses; see pauseSwaps. A recall ends the turn once the directory has not changed
//     for one pause, or once the turn has lasted turnPauses pauses. The mount then releases all pages of the directory
//     together.
//
// Turns decide only when leases are taken and released, so no guarantee depends on them. See tickets.go for the order of
// the turns.
type turn struct {
	pause   time.Duration     // pause is 0 outside a turn.
	leaves  []fsformat.PageID // leaves holds the directory's leaves as of the start of the turn.
	changes int
}

const (
	// turnPauses is the longest turn, in pauses.
	turnPauses = 5
	// pauseSwaps is the length of a pause, in multiples of the lease write's latency. Slow networks thus get longer turns.
	pauseSwaps = 4
	// maxPauseHolds is the longest pause, in multiples of Config.MinHold. The shortest pause is Config.MinHold.
	maxPauseHolds = 5
	// maxTurnLeaves is the size of the largest directory that has turns. In a larger directory, a turn would use only a
	// few of the leaves.
	maxTurnLeaves = fsformat.Fanout * fsformat.Fanout
)

// beginTurn applies rule 1 of [turn] to a page whose lease the mount has just taken, in a write of the given duration.
func (lt *leaseTable) beginTurn(p *page, took time.Duration) {
	if p.ID.Kind != fsformat.DirectoryPage || p.ID.Depth > 0 || lt.now >= p.contendedUntil || p.Tenure <= p.releasedTenure+1 {
		return
	}
	if leaves := lt.cache.appendLeaves(nil, p.ID); len(leaves) <= maxTurnLeaves {
		p.turn = turn{pause: min(max(pauseSwaps*took, lt.cfg.MinHold), maxPauseHolds*lt.cfg.MinHold), leaves: leaves}
	}
}

// appendLeaves appends the leaves below a directory page, as far as the cached pages show. It stops soon after
// maxTurnLeaves.
func (pc *pageCache) appendLeaves(leaves []fsformat.PageID, id fsformat.PageID) []fsformat.PageID {
	if p := pc.pages[id]; p == nil || !p.IsSplit() || id.Depth >= fsformat.MaxDepth {
		return append(leaves, id)
	}
	for i := 0; i < fsformat.Fanout && len(leaves) <= maxTurnLeaves; i++ {
		leaves = pc.appendLeaves(leaves, id.Child(i))
	}
	return leaves
}

// turnOf returns the first page of p's directory if the mount has a turn in that directory, and otherwise nil.
func (lt *leaseTable) turnOf(p *page) *page {
	if first := lt.cache.firstPage(p); first != nil && first.lease == leaseHeld && first.turn.pause > 0 {
		return first
	}
	return nil
}

// holdUntil returns the time until which the mount keeps a lease despite a recall.
func (lt *leaseTable) holdUntil(p *page) time.Duration {
	if first := lt.turnOf(p); first != nil {
		return min(first.usedAt+first.turn.pause, first.heldSince+turnPauses*first.turn.pause)
	}
	return p.heldSince + lt.cfg.MinHold
}

// endTurns applies rule 3 of [turn].
func (lt *leaseTable) endTurns() {
	for _, p := range lt.pages {
		if !p.recalled || lt.holdUntil(p) > lt.now {
			continue
		}
		first := lt.turnOf(p)
		if first == nil {
			continue
		}
		for _, q := range lt.pages {
			if q != first && lt.turnOf(q) == first {
				q.lease = leaseClosing
			}
		}
		// A writer's first recall is caused by its lookup, which only reads. The recall therefore does not ask for the
		// lease, but the mount assumes that the writer wants it.
		first.lease, first.turn, first.promised = leaseClosing, turn{}, true
		first.contendedUntil = lt.now + lt.cfg.IdleRelease
	}
}

// noteTurnChange counts a change of a directory, and reports whether the mount should now lease all leaves. The
// threshold keeps occasional writers from leasing all leaves.
func (lt *leaseTable) noteTurnChange(first *page) bool {
	if lt.turnOf(first) == nil {
		return false
	}
	first.turn.changes++
	return first.IsSplit() && first.turn.changes == max(2, len(first.turn.leaves)/16)
}

// continueTurn applies rule 2 of [turn] after a change of the directory with the given first page.
func (c *Call) continueTurn(first *page) {
	m := c.m
	if !m.leases.noteTurnChange(first) {
		return
	}
	leaves := first.turn.leaves
	m.spawn(func(t *task) {
		inParallel(t, leaves, func(t *task, id fsformat.PageID) {
			_ = t.call(m, func(c *Call) (err error) { // A call that needs the leaf reports any error.
				defer c.finish(&err)
				if m.leases.turnOf(first) != nil && m.cache.page(id).lease == noLease {
					c.enterToChange()
					c.lease(id)
				}
				return nil
			})
		})
	})
}
