package mount

import (
	"errors"
	"slices"
	"time"

	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// janitor deletes garbage: the items in the trash, and the objects that only removed snapshots needed.
type janitor struct {
	*env
	cache    *pageCache
	catalog  *catalogView
	journal  *journal
	stall    *stall
	session  *session
	space    *space
	trash    *trash
	peers    *peerTable
	recovery *recoverer
	patrol   *patrol
	freeze   *freezeView
	leases   *leaseTable
	files    *openFiles
	calls    callSource

	emptying bool // emptying reports that a task is working on the trash.
	deleting int  // deleting counts the deletions in flight.
	// withheld holds the pages that the janitor has given up waiting for during the current pass.
	withheld map[fsformat.PageID]bool
	// freeAt is when freeSnapshots is due, and freedEdits identifies the catalog of its last run.
	freeAt     time.Duration
	freedEdits uint64
}

// run makes a pass over the trash periodically, and whenever another part asks for a pass.
func (j *janitor) run(t *task) {
	for {
		t.wait(func() bool { return j.trash.passWanted }, j.now+j.cfg.JanitorInterval)
		j.exclusively(t, func() {
			j.trash.beginPass()
			isUrgent := j.space.isShort() && !j.cfg.Limited // A session that a node runs writes no data, so it has no reason to skip the grace period.
			j.emptyTrash(t, isUrgent, isUrgent)
			if j.now >= j.freeAt || j.space.isShort() && j.freedEdits != j.catalog.current.Edits {
				j.freeSnapshots(t)
			}
		})
	}
}

// exclusively runs f with a current catalog, while no other task of the mount works on the trash.
func (j *janitor) exclusively(t *task, f func()) {
	t.until(func() bool { return !j.emptying })
	j.emptying = true
	j.tidyCatalog(t)
	f()
	j.emptying = false
}

// emptyTrash processes the trash objects whose grace period has passed, or all of them if the early argument is true.
// It leaves the trash of other live sessions to those sessions, unless the foreign argument is true. It reports whether
// it deleted anything.
func (j *janitor) emptyTrash(t *task, early, foreign bool) (deleted bool) {
	j.withheld = map[fsformat.PageID]bool{}
	t.list(fsformat.TrashPrefix, "", func(keys []string) bool {
		for _, key := range keys {
			id, ok := fsformat.ParseTrashKey(key)
			if !ok {
				continue
			}
			if !early && id.Due > j.wall/int64(time.Millisecond) {
				return false
			}
			if !foreign && id.Session != j.session.id {
				owner := j.peers.get(id.Session)
				// Leave the inspection to the patrolling mount. The trash of an open file stays due for as long as the
				// file is open, so all idle mounts would otherwise keep reading each other's sessions.
				if !j.patrol.relieved && owner.checkedAt < j.now-j.cfg.JanitorInterval {
					j.recovery.inspect(t, owner)
				}
				if !owner.ended {
					continue
				}
			}
			deleted = j.processTrash(t, key) || deleted
		}
		return true
	})
	return deleted
}

// processTrash deletes everything that a trash object lists, and then the object. Every step can be repeated,
// because the IDs of blocks, pages and inodes are never reused.
func (j *janitor) processTrash(t *task, key string) (deleted bool) {
	obj := t.get(key)
	g, err := fsformat.DecodeTrash(obj.data)
	if err != nil {
		if !obj.missing() {
			j.reportDamage(key)
		}
		return false
	}
	if g.Generation > j.catalog.current.Generation {
		return false // The mount does not know all snapshots that may need this trash. The next pass reads the catalog.
	}
	j.limits.requireRoom(2 * itemCost * g.Len())
	left := fsformat.Trash{Generation: g.Generation} // The variable left holds the files that are open, and the items that could not be deleted.
	left.Garbage = j.dispose(t, g)
	shrunk := left.Len() < g.Len()
	left.Inodes, deleted = j.reapAll(t, left)
	deleted = deleted || shrunk
	// Open files stay in this object. A new object for them would be duplicated whenever two mounts work on the
	// trash at once, and would keep the janitor busy while the store is full.
	switch {
	case left.Len() == 0:
		j.deleteGarbage(t, key)
	case left.Len() < g.Len():
		t.do(Request{Kind: Put, Key: key, Data: left.Encode(), Priority: Essential})
	}
	return deleted
}

// reapAll removes the files that some trash lists. It returns the files that must stay, and reports whether it
// removed any.
func (j *janitor) reapAll(t *task, g fsformat.Trash) (left []Ino, deleted bool) {
	content := fsformat.Trash{Generation: g.Generation}
	slices.Sort(g.Inodes)
	inParallel(t, g.Inodes, func(t *task, ino Ino) {
		err := j.call(t, ino.Page(), func(c *Call) error {
			reaped, err := c.reap(ino, &content.Garbage)
			j.limits.requireRoom(itemCost * content.Len())
			deleted = deleted || reaped
			return err
		})
		if err != nil {
			left = append(left, ino)
		}
	})
	if len(left) < len(g.Inodes) && !j.stall.commitUnlessStalled(t, j.journal.lastSlot()) {
		return g.Inodes, deleted
	}
	// The journal lists the files' content as garbage of the current generation. The snapshots that were taken during
	// the grace period would then keep that content, although the files are already unlinked in those snapshots. The
	// content is therefore disposed of here.
	if j.catalog.current.Needs(fsformat.Span{From: g.Generation, To: j.catalog.current.Generation}) {
		j.dispose(t, content)
	}
	return left, deleted
}

// call runs a file system operation that needs the given page. When space is short, call gives up with ErrWait after a
// while, because a stalled mount may keep the page's lease until the janitor has deleted the rest of the trash. A
// patient session also gives up if a silent mount has the page's lease.
func (j *janitor) call(t *task, id fsformat.PageID, attempt func(*Call) error) error {
	deadline := j.now + j.cfg.heartbeatInterval()
	var err error
	_ = t.call(j.calls, func(c *Call) error { // The result is in err.
		err = attempt(c)
		if err == ErrWait && (c.waitsForSilentMount() || j.space.isShort() && (j.now >= deadline || j.withheld[id])) {
			j.withheld[id] = true
			return nil
		}
		return err
	})
	return err
}

// deleteGarbage removes an object as soon as no freeze forbids it.
func (j *janitor) deleteGarbage(t *task, key string) {
	t.until(func() bool { return j.freeze.current.Owner == 0 || j.freeze.waitsForStall() })
	j.deleting++
	t.remove(key)
	j.deleting--
}

func (j *janitor) deleteBlock(t *task, id fsformat.BlockID) {
	j.deleteGarbage(t, id.Key())
	j.stats.BlocksDeleted++
}

// deletePage deletes an unreachable page, after its children and blocks. It keeps whatever the holders need.
func (j *janitor) deletePage(t *task, id fsformat.PageID, h holders) (result disposal) {
	var children []fsformat.PageID
	var blocks []fsformat.BlockID
	err := j.call(t, id, func(c *Call) (err error) {
		defer c.finish(&err)
		c.enter()
		if p := j.cache.page(id); p.lease != noLease {
			if !p.recalled {
				j.leases.giveUp(p)
			}
			c.wait()
		}
		p := c.read(id, c.start)
		j.limits.spend(len(h), len(p.Saved))
		if h.needPage(p) {
			result = heldBySnapshot
		}
		for i := 0; i < fsformat.Fanout && p.IsSplit(); i++ {
			children = append(children, id.Child(i))
		}
		for _, row := range p.Rows {
			if id.Kind == fsformat.MapPage {
				blocks = append(blocks, blocksOf(fsformat.DecodeExtents(row.Value))...)
			}
		}
		return nil
	})
	if err != nil {
		return postponed
	}
	if len(j.deleteBlocks(t, blocks, h)) > 0 {
		result = heldBySnapshot
	}
	inParallel(t, children, func(t *task, child fsformat.PageID) {
		outcome := j.deletePage(t, child, h)
		result = max(result, outcome)
	})
	if result == disposed {
		j.deleteGarbage(t, id.Key())
	}
	return result
}

// errStillOpen means that a file without names cannot be removed yet.
var errStillOpen = errors.New("the file is still open")

// reap removes the rows of a file without names, frees its content, and adds that content to the argument freed. It
// fails with errStillOpen if this mount or the session in Inode.Keeper has the file open.
func (c *Call) reap(ino Ino, freed *fsformat.Garbage) (reaped bool, err error) {
	defer c.finish(&err)
	c.deleting = true
	c.enterToChange()
	m := c.m
	if m.files.open[ino] != nil {
		return false, errStillOpen
	}
	c.lease(ino.Page()) // A file that has moved also has a row in this page.
	n := c.tryLeaseNode(ino)
	if n == nil && !m.stall.active() {
		m.allocator.discardPagesOf(ino) // A mount may have removed the rows during a stall, and then crashed.
	}
	if n == nil || n.Nlink > 0 || ino.IsDir() {
		return false, nil
	}
	if n.Keeper != 0 && n.Keeper != m.session.id && c.sessionAlive(n.Keeper) {
		return false, errStillOpen
	}
	m.limits.spend(len(n.page.WithPrefix(ino.RowPrefix())), len(n.page.Rows))
	before := m.journal.batch.due
	c.erase(n, 0, fsformat.MaxFileSize, true)
	after := m.journal.batch.due
	freed.Add(fsformat.Garbage{Blocks: after.Blocks[len(before.Blocks):], Pages: after.Pages[len(before.Pages):]})
	for _, row := range slices.Clone(n.page.WithPrefix(ino.RowPrefix())) {
		m.journal.setRow(n.page, row.Key, "")
	}
	n.changed = false
	m.journal.noteReaped(ino)
	m.allocator.discardPagesOf(ino)
	return true, nil
}

// reclaimRounds limits the passes of Reclaim, because busy mounts could otherwise keep Reclaim running forever. The
// first pass removes inodes, and the second deletes their blocks.
const reclaimRounds = 4

// Reclaim recovers all dead sessions and empties the trash. If the argument named "all" is true, it ignores the grace
// period. It takes up to one TTL to tell a dead session from a live one, or up to [Config.SilenceLimit] in a patient
// session.
func (c *Call) Reclaim(all bool) (err error) {
	defer c.finish(&err)
	c.enterWritable()
	m := c.m
	c.runJob(func(t *task) {
		m.recovery.cleanSessions(t, m.recovery.awaitHeartbeat)
		m.janitor.exclusively(t, func() {
			for range reclaimRounds {
				if m.checkpoints.storeAll(t); !m.janitor.emptyTrash(t, all, true) {
					break
				}
			}
			m.janitor.freeSnapshots(t)
		})
	})
	return nil
}
