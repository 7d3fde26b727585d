package mount

import (
	"errors"
	"slices"
	"time"

	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// janitor holds the state of the tasks that delete garbage.
type janitor struct {
	trashWanted bool
	emptying    bool // emptying reports that a task is working on the trash.
	deleting    int  // deleting counts the deletions in flight.
	// withheld holds the pages that the janitor has given up waiting for during the current pass.
	withheld map[fsformat.PageID]bool
	// freeAt is when freeSnapshots is due, and freedEdits identifies the catalog of its last run.
	freeAt     time.Duration
	freedEdits uint64
}

// wakeJanitor asks for a pass over the trash at once.
func (m *Machine) wakeJanitor() {
	m.trashWanted = true
	m.wake()
}

// beginPass records that the janitor is serving the requests for a pass so far.
func (m *Machine) beginPass() { m.trashWanted = false }

// writeTrash stores the garbage of a session's slots up to the given one.
func (m *Machine) writeTrash(t *task, s fsformat.SessionID, slot uint64, generation fsformat.Generation, delayed, due fsformat.Garbage) {
	write := func(g fsformat.Garbage, at int64) {
		if g.Len() > 0 {
			id := fsformat.TrashID{Due: at, Session: s, Slot: slot}
			trash := fsformat.Trash{Garbage: g, Generation: generation}
			t.do(Request{Kind: Put, Key: id.Key(), Data: trash.Encode(), Priority: Essential})
			m.trashWanted = m.trashWanted || at == 0 || m.shortOfSpace()
		}
	}
	write(delayed, max((m.wall+int64(m.cfg.Super.Grace))/int64(time.Millisecond), 1))
	write(due, 0)
}

func (m *Machine) watchTrash(t *task) {
	for {
		t.wait(func() bool { return m.trashWanted }, m.now+m.cfg.JanitorInterval)
		m.asJanitor(t, func() {
			m.beginPass()
			m.emptyTrash(t, m.shortOfSpace(), m.shortOfSpace())
			if m.now >= m.freeAt || m.shortOfSpace() && m.freedEdits != m.catalog.Edits {
				m.freeSnapshots(t)
			}
		})
	}
}

// asJanitor runs f with a current catalog, while no other task of the mount works on the trash.
func (m *Machine) asJanitor(t *task, f func()) {
	t.until(func() bool { return !m.emptying })
	m.emptying = true
	m.tidyCatalog(t)
	f()
	m.emptying = false
}

// emptyTrash processes the trash objects whose grace period has passed, or all of them if early is set. It
// leaves the trash of other live sessions to those sessions, unless foreign is set. It reports whether it
// deleted anything.
func (m *Machine) emptyTrash(t *task, early, foreign bool) (deleted bool) {
	m.withheld = map[fsformat.PageID]bool{}
	t.list(fsformat.TrashPrefix, "", func(keys []string) bool {
		for _, key := range keys {
			id, ok := fsformat.ParseTrashKey(key)
			if !ok {
				continue
			}
			if !early && id.Due > m.wall/int64(time.Millisecond) {
				return false
			}
			if !foreign && id.Session != m.id {
				owner := m.peer(id.Session)
				if owner.checkedAt < m.now-m.cfg.JanitorInterval {
					m.inspect(t, owner)
				}
				if !owner.ended {
					continue
				}
			}
			deleted = m.processTrash(t, key) || deleted
		}
		return true
	})
	return deleted
}

// processTrash deletes everything that a trash object lists, and then the object. Every step can be repeated,
// because the IDs of blocks, pages and inodes are never reused.
func (m *Machine) processTrash(t *task, key string) (deleted bool) {
	obj := t.get(key)
	g, err := fsformat.DecodeTrash(obj.data)
	if err != nil {
		if !obj.missing() {
			m.reportDamage(key)
		}
		return false
	}
	if g.Generation > m.catalog.Generation {
		return false // The mount does not know all snapshots that may need this trash. The next pass reads the catalog.
	}
	m.limits.requireRoom(2 * itemCost * g.Len())
	left := fsformat.Trash{Generation: g.Generation} // left holds the files that are open, and whatever could not be deleted.
	left.Garbage = m.dispose(t, g)
	shrunk := left.Len() < g.Len()
	left.Inodes, deleted = m.reapAll(t, left)
	deleted = deleted || shrunk
	// Open files stay in this object. A new object for them would be duplicated whenever two mounts work on the
	// trash at once, and would keep the janitor busy while the store is full.
	switch {
	case left.Len() == 0:
		m.deleteGarbage(t, key)
	case left.Len() < g.Len():
		t.do(Request{Kind: Put, Key: key, Data: left.Encode(), Priority: Essential})
	}
	return deleted
}

// reapAll removes the files that some trash lists. It returns the files that must stay, and reports whether it
// removed any.
func (m *Machine) reapAll(t *task, g fsformat.Trash) (left []Ino, deleted bool) {
	content := fsformat.Trash{Generation: g.Generation}
	slices.Sort(g.Inodes)
	inParallel(t, g.Inodes, func(t *task, ino Ino) {
		err := m.janitorCall(t, ino.Page(), func(c *Call) error {
			reaped, err := c.reap(ino, &content.Garbage)
			m.limits.requireRoom(itemCost * content.Len())
			deleted = deleted || reaped
			return err
		})
		if err != nil {
			left = append(left, ino)
		}
	})
	if len(left) < len(g.Inodes) && !m.commitUnlessStalled(t, m.lastSlot()) {
		return g.Inodes, deleted
	}
	// The journal lists the files' content as garbage of the current generation. The snapshots that were taken during
	// the grace period would then keep that content, although the files have no names in them.
	if m.catalog.Needs(fsformat.Span{From: g.Generation, To: m.catalog.Generation}) {
		m.dispose(t, content)
	}
	return left, deleted
}

// janitorCall runs a call that needs the given page. When space is short, it gives up with ErrWait after a while,
// because a stalled mount may keep the page until the janitor has deleted the rest of the trash.
func (m *Machine) janitorCall(t *task, id fsformat.PageID, attempt func(*Call) error) error {
	deadline := m.now + m.cfg.heartbeatInterval()
	var err error
	_ = t.call(func(c *Call) error { // The result is in err.
		if err = attempt(c); err == ErrWait && m.shortOfSpace() && (m.now >= deadline || m.withheld[id]) {
			m.withheld[id] = true
			return nil
		}
		return err
	})
	return err
}

// deleteGarbage removes an object as soon as no freeze forbids it.
func (m *Machine) deleteGarbage(t *task, key string) {
	t.until(func() bool { return m.freeze.Owner == 0 || m.stallDelaysFreeze() })
	m.deleting++
	t.remove(key)
	m.deleting--
}

func (m *Machine) deleteBlock(t *task, id fsformat.BlockID) {
	m.deleteGarbage(t, id.Key())
	m.stats.BlocksDeleted++
}

// deletePage deletes an unreachable page, after its children and blocks. It keeps whatever the holders need.
func (m *Machine) deletePage(t *task, id fsformat.PageID, h holders) (result disposal) {
	var children []fsformat.PageID
	var blocks []fsformat.BlockID
	err := m.janitorCall(t, id, func(c *Call) (err error) {
		defer c.finish(&err)
		c.enter()
		if p := m.page(id); p.lease != noLease {
			if !p.recalled {
				m.giveUp(p)
			}
			c.wait()
		}
		p := c.read(id, c.start)
		m.limits.spend(len(h), len(p.Saved))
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
	if len(m.deleteBlocks(t, blocks, h)) > 0 {
		result = heldBySnapshot
	}
	inParallel(t, children, func(t *task, child fsformat.PageID) {
		outcome := m.deletePage(t, child, h)
		result = max(result, outcome)
	})
	if result == disposed {
		m.deleteGarbage(t, id.Key())
	}
	return result
}

// errStillOpen means that a file without names cannot be removed yet.
var errStillOpen = errors.New("the file is still open")

// reap removes the rows of a file without names, frees its content, and adds that content to freed. It fails with
// errStillOpen if this mount or the file's keeper has the file open.
func (c *Call) reap(ino Ino, freed *fsformat.Garbage) (reaped bool, err error) {
	defer c.finish(&err)
	c.deleting = true
	c.enterToChange()
	m := c.m
	if m.files[ino] != nil {
		return false, errStillOpen
	}
	c.lease(ino.Page()) // A file that has moved also has a row in this page.
	n := c.tryLeaseNode(ino)
	if n == nil && !m.isStalled() {
		m.discardPagesOf(ino) // A mount may have removed the rows during a stall, and then crashed.
	}
	if n == nil || n.Nlink > 0 || ino.IsDir() {
		return false, nil
	}
	if n.Keeper != 0 && n.Keeper != m.id && c.sessionAlive(n.Keeper) {
		return false, errStillOpen
	}
	m.limits.spend(len(n.page.WithPrefix(ino.RowPrefix())), len(n.page.Rows))
	before := m.batch.due
	c.erase(n, 0, fsformat.MaxFileSize, true)
	freed.Add(fsformat.Garbage{Blocks: m.batch.due.Blocks[len(before.Blocks):], Pages: m.batch.due.Pages[len(before.Pages):]})
	for _, row := range slices.Clone(n.page.WithPrefix(ino.RowPrefix())) {
		m.setRow(n.page, row.Key, "")
	}
	n.changed = false
	m.noteReaped(ino)
	m.discardPagesOf(ino)
	return true, nil
}

// discardIfEmpty moves a leased inode page to the trash if it has no inodes left.
func (m *Machine) discardIfEmpty(p *page) {
	if p.state != pageLoaded || len(p.Rows) > 0 {
		return
	}
	if m.inodePage == p {
		m.inodePage = nil
	}
	g := m.garbage(true)
	g.Pages = append(g.Pages, p.ID)
}

// watchSessions recovers dead sessions even if no call needs their leases, so that their space is freed. It
// runs rarely, because every mount reads every live session.
func (m *Machine) watchSessions(t *task) {
	for {
		t.sleep(3 * m.cfg.JanitorInterval)
		m.cleanSessions(t, m.inspect)
	}
}

// cleanSessions runs check on all other sessions, and deletes what the ended ones have left behind.
func (m *Machine) cleanSessions(t *task, check func(*task, *peer)) {
	inParallel(t, m.otherSessions(t), func(t *task, p *peer) {
		if check(t, p); p.record.State == fsformat.Recovered {
			m.sweep(t, p)
		}
	})
	// A recall that races with the end of a session creates the session's recall list again.
	t.list(fsformat.RecallPrefix, "", func(keys []string) bool {
		for _, key := range keys {
			if id, ok := fsformat.ParseRecallKey(key); ok && id != m.id {
				p := m.peer(id)
				if m.inspect(t, p); p.ended {
					t.remove(key)
				}
			}
		}
		return true
	})
}

// reclaimRounds limits the passes of Reclaim, which busy mounts could otherwise keep from ending. The first
// pass removes inodes, and the second deletes their blocks.
const reclaimRounds = 4

// Reclaim recovers all dead sessions and empties the trash. If all is set, it ignores the grace period. It
// takes up to one TTL to tell a dead session from a live one.
func (c *Call) Reclaim(all bool) (err error) {
	defer c.finish(&err)
	c.enterWritable()
	m := c.m
	c.runJob(func(t *task) {
		m.cleanSessions(t, m.awaitHeartbeat)
		m.asJanitor(t, func() {
			for range reclaimRounds {
				if m.checkpointAll(t); !m.emptyTrash(t, all, true) {
					break
				}
			}
			m.freeSnapshots(t)
		})
	})
	return nil
}
