package mount

import (
	"slices"
	"time"

	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// treeLease lets several mounts of format 2 resolve the directories of a path from their caches. The kernel sends a
// separate lookup for each name, so one revalidation can serve a whole path only if its result lasts for some time.
//
//  1. A mount reads the tree object. If the object lists no other session, the mount has the lease for treeLeaseTime
//     from the start of that read. The lease covers the pages that were read since the mount first saw that content.
//  2. Before a session removes or renames a directory, it adds itself to the object, and waits until every earlier
//     lease has expired. Any number of sessions can be listed, so they do not wait for each other.
//  3. The session skips that wait if it finds no other session after adding itself. Its name lease is not enough
//     proof, because its clock may have stood still.
//
// The lease covers neither attributes nor the names of files.
type treeLease struct {
	tree         fsformat.Tree
	treeRevision revision
	treeReadAt   time.Duration // treeReadAt is when the last read of the object was sent.
	treeWanted   bool          // treeWanted asks for another read.
	// treeQuiet reports that the object lists no other session. The lease then covers the pages from quietSince on.
	treeQuiet  bool
	quietSince time.Duration

	listedUntil time.Duration // listedUntil is when the session may leave the tree object's list.
	// listed reports that the object lists this session. The earlier leases have expired at changesFrom.
	listed      bool
	changesFrom time.Duration
}

// treeLeaseTime is the duration of a tree lease. All mounts of a file system must agree on it.
func (c *Config) treeLeaseTime() time.Duration { return c.nameLeaseTime() / 20 }

// watchTree is the only task that reads or writes the tree object.
func (m *Machine) watchTree(t *task) {
	t.until(m.format2)
	for {
		for !m.updateTree(t) {
		}
		m.treeWanted = false
		for !m.treeWanted && m.listed && m.now < m.listedUntil {
			t.wait(func() bool { return m.treeWanted }, m.listedUntil)
		}
		t.until(func() bool { return m.treeWanted || m.listed != (m.now < m.listedUntil) })
	}
}

// updateTree reads the tree object, and corrects its list if necessary. It reports whether the list was correct.
func (m *Machine) updateTree(t *task) bool {
	obj, tree := t.getChanged(fsformat.TreeKey, m.treeRevision), m.tree
	if !obj.unchanged {
		var err error
		if tree, err = fsformat.DecodeTree(obj.data); err != nil {
			m.treeQuiet = false
			m.replaceTree(t, obj)
			return false
		}
	}
	if !obj.sameContent(m.treeRevision) && !mutant.On(mutant.TreeLeaseCoversOldPages) {
		m.quietSince = m.now
	}
	changers := slices.DeleteFunc(slices.Clone(tree.Changers), func(s fsformat.SessionID) bool { return s == m.id })
	m.tree, m.treeRevision, m.treeReadAt, m.treeQuiet = tree, obj.revision, obj.asked, len(changers) == 0 && !tree.Disabled

	changers = m.withoutEnded(t, changers)
	wanted := m.now < m.listedUntil
	if wanted {
		changers = append(changers, m.id)
	} else {
		m.listed = false
	}
	if slices.Sort(changers); !tree.Disabled && !slices.Equal(changers, tree.Changers) {
		next := fsformat.Tree{Edits: tree.Edits + 1, Changers: changers}
		t.swap(fsformat.TreeKey, obj.revision, next.Encode())
		return false
	}
	if wanted && !m.listed {
		m.listed, m.changesFrom = true, m.now+m.cfg.treeLeaseTime()*5/4 // Clocks run at different rates.
		m.spawn(m.skipTreeWaitIfAlone)
	}
	return true
}

// skipTreeWaitIfAlone applies rule 3.
func (m *Machine) skipTreeWaitIfAlone(t *task) {
	from := m.changesFrom
	if !slices.ContainsFunc(m.otherSessions(t), func(p *peer) bool { return !p.ended }) && m.changesFrom == from {
		m.changesFrom = longAgo
	}
}

// withoutEnded drops the ended sessions from a list. It reads sessions only until it finds a live one.
func (m *Machine) withoutEnded(t *task, sessions []fsformat.SessionID) []fsformat.SessionID {
	for _, id := range sessions {
		p := m.peer(id)
		if !p.ended && p.checkedAt < m.now-m.cfg.nameLeaseTime() {
			m.readPeer(t, p)
		}
		if !p.ended {
			break
		}
	}
	return slices.DeleteFunc(sessions, func(id fsformat.SessionID) bool { return m.peer(id).ended })
}

// replaceTree writes a tree object that is missing or damaged. A new object lists all other sessions, because they
// may not have noticed format 2 yet. Each session removes itself when it does.
func (m *Machine) replaceTree(t *task, obj object) {
	tree := fsformat.Tree{Disabled: !obj.missing()}
	if tree.Disabled {
		m.reportDamage(fsformat.TreeKey)
		t.do(Request{Kind: Put, Key: fsformat.TreeKey, Data: tree.Encode(), Priority: Essential})
		t.sleep(m.cfg.treeLeaseTime())
		return
	}
	for _, p := range m.otherSessions(t) {
		tree.Changers = append(tree.Changers, p.id)
	}
	t.swap(fsformat.TreeKey, revision{}, tree.Encode())
}

// stayListed asks for the session to be in the tree object's list for the next half TTL.
func (m *Machine) stayListed() {
	if !m.listed && m.now >= m.listedUntil {
		m.wake()
	}
	m.listedUntil = m.now + m.cfg.Super.TTL/2
}

// treeCovers reports whether the last lease covers a page, and if so, whether the lease had expired at the given
// time. It starts a renewal if that may help.
func (m *Machine) treeCovers(p *page, at time.Duration) (covered, expired bool) {
	age := at - m.treeReadAt
	covered = m.treeQuiet && p.validAt >= m.quietSince
	expired = covered && age >= m.cfg.treeLeaseTime()
	if !m.treeWanted && (expired || !m.treeQuiet && age >= m.cfg.nameLeaseTime()/4) {
		m.treeWanted = true
		m.wake()
	}
	return covered, expired
}

// awaitTreeLeases ends the attempt while another mount may rely on the cached names of directories.
func (c *Call) awaitTreeLeases() {
	m := c.m
	if !m.format2() {
		return
	}
	m.stayListed()
	switch {
	case !m.listed:
		c.waitOn(WaitNames, 0)
	case m.now < m.changesFrom && !mutant.On(mutant.RemoveDuringTreeLease):
		m.wakeCallsAt(m.changesFrom)
		c.waitOn(WaitNames, 0)
	}
}

// certainName returns the inode of a cached name if the name lease or the tree lease proves that no other mount
// changed the name before the call began. Otherwise it returns 0. It may end the attempt to renew the tree lease.
func (c *Call) certainName(dir Ino, name string) Ino {
	m := c.m
	if !m.format2() || !m.leasesValid() || !dir.IsDir() { // Mounts of release 0.4.0 respect neither lease.
		return 0
	}
	hash := m.cfg.Super.NameHash(name)
	p := m.page(m.cachedLeaf(dir, hash))
	value := p.Get(fsformat.EntryKey(hash, name))
	if value == "" || p.lease != noLease || p.validAt >= c.start || p.validAt < c.start-m.cfg.AttrTimeout {
		return 0 // The leases would save no request here.
	}
	ino := fsformat.DecodeEntry(value).Ino
	if c.Alone() && p.validAt >= m.aloneSince || ino.IsDir() && c.treeLeaseCovers(p) {
		return ino
	}
	return 0
}

// treeLeaseCovers reports whether the names of directories in a page are current. It waits for a renewal only if
// the renewal is likely to cover the page.
func (c *Call) treeLeaseCovers(p *page) bool {
	m := c.m
	covered, expired := m.treeCovers(p, c.start)
	// The read could be queued behind a write that a full store refuses.
	if expired && m.stuck == 0 {
		c.waitOn(WaitPage, 0)
	}
	return covered && !expired
}
