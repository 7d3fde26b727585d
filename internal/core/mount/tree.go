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
//     from the start of that read. The lease covers a page only if the mount read the page after it first saw the tree
//     object's present content.
//  2. Before a session removes or renames a directory, it adds itself to the object, and waits until every earlier
//     lease has expired. Any number of sessions can be listed, so they do not wait for each other.
//  3. The session skips that wait if it finds no other session after adding itself. Its name lease is not enough
//     proof, because its clock may have stood still.
//
// The lease covers neither attributes nor the names of files.
type treeLease struct {
	*env
	catalog *catalogView
	session *session
	peers   *peerTable

	tree       fsformat.Tree
	revision   revision
	readAt     time.Duration // readAt is when the last read of the object was sent.
	readWanted bool          // readWanted asks for another read.
	// quiet reports that the object lists no other session. The lease then covers the pages from quietSince on.
	quiet      bool
	quietSince time.Duration

	listedUntil time.Duration // listedUntil is the time after which the session may leave the tree object's list.
	// listed reports that the object lists this session. The earlier leases have expired at changesFrom.
	listed      bool
	changesFrom time.Duration
}

// treeLeaseTime is the duration of a tree lease. All mounts of a file system must agree on it.
func (c *Config) treeLeaseTime() time.Duration { return c.nameLeaseTime() / 20 }

// run is the only task that reads or writes the tree object.
func (tl *treeLease) run(t *task) {
	t.until(tl.catalog.format2)
	for {
		for !tl.update(t) {
		}
		tl.readWanted = false
		for !tl.readWanted && tl.listed && tl.now < tl.listedUntil {
			t.wait(func() bool { return tl.readWanted }, tl.listedUntil)
		}
		t.until(func() bool { return tl.readWanted || tl.listed != (tl.now < tl.listedUntil) })
	}
}

// update reads the tree object, and corrects its list if necessary. It reports whether the list was correct.
func (tl *treeLease) update(t *task) bool {
	obj, tree := t.getChanged(fsformat.TreeKey, tl.revision), tl.tree
	if !obj.unchanged {
		var err error
		if tree, err = fsformat.DecodeTree(obj.data); err != nil {
			tl.quiet = false
			tl.replace(t, obj)
			return false
		}
	}
	if !obj.sameContent(tl.revision) && !mutant.On(mutant.TreeLeaseCoversOldPages) {
		tl.quietSince = tl.now
	}
	changers := slices.DeleteFunc(slices.Clone(tree.Changers), func(s fsformat.SessionID) bool { return s == tl.session.id })
	tl.tree, tl.revision, tl.readAt, tl.quiet = tree, obj.revision, obj.asked, len(changers) == 0 && !tree.Disabled

	changers = tl.peers.withoutEnded(t, changers)
	wanted := tl.now < tl.listedUntil
	if wanted {
		changers = append(changers, tl.session.id)
	} else {
		tl.listed = false
	}
	if slices.Sort(changers); !tree.Disabled && !slices.Equal(changers, tree.Changers) {
		next := fsformat.Tree{Edits: tree.Edits + 1, Changers: changers}
		t.swap(fsformat.TreeKey, obj.revision, next.Encode())
		return false
	}
	if wanted && !tl.listed {
		tl.listed, tl.changesFrom = true, tl.now+tl.cfg.treeLeaseTime()*5/4 // Clocks run at different rates.
		tl.spawn(tl.skipWaitIfAlone)
	}
	return true
}

// skipWaitIfAlone ends the wait for earlier leases if all other sessions have ended. See rule 3 of [treeLease].
func (tl *treeLease) skipWaitIfAlone(t *task) {
	from := tl.changesFrom
	if !slices.ContainsFunc(tl.peers.list(t), func(p *peer) bool { return !p.ended }) && tl.changesFrom == from {
		tl.changesFrom = longAgo
	}
}

// replace writes a tree object that is missing or damaged. A new object lists all other sessions, because they
// may not have noticed format 2 yet. Each session removes itself from the list when it notices format 2.
func (tl *treeLease) replace(t *task, obj object) {
	tree := fsformat.Tree{Disabled: !obj.missing()}
	if tree.Disabled {
		tl.reportDamage(fsformat.TreeKey)
		t.do(Request{Kind: Put, Key: fsformat.TreeKey, Data: tree.Encode(), Priority: Essential})
		t.sleep(tl.cfg.treeLeaseTime())
		return
	}
	for _, p := range tl.peers.list(t) {
		tree.Changers = append(tree.Changers, p.id)
	}
	t.swap(fsformat.TreeKey, revision{}, tree.Encode())
}

// stayListed asks for the session to be in the tree object's list for the next half TTL.
func (tl *treeLease) stayListed() {
	if !tl.listed && tl.now >= tl.listedUntil {
		tl.wake()
	}
	tl.listedUntil = tl.now + tl.cfg.Super.TTL/2
}

// covers reports whether the last tree lease covers a page. If so, it also reports whether that lease had expired at
// the given time. It starts a renewal if that may help.
func (tl *treeLease) covers(p *page, at time.Duration) (covered, expired bool) {
	age := at - tl.readAt
	covered = tl.quiet && p.validAt >= tl.quietSince
	expired = covered && age >= tl.cfg.treeLeaseTime()
	if !tl.readWanted && (expired || !tl.quiet && age >= tl.cfg.nameLeaseTime()/4) {
		tl.readWanted = true
		tl.wake()
	}
	return covered, expired
}

// awaitTreeLeases ends the attempt while another mount may rely on the cached names of directories.
func (c *Call) awaitTreeLeases() {
	m := c.m
	if !m.catalog.format2() {
		return
	}
	m.treeLease.stayListed()
	switch {
	case !m.treeLease.listed:
		c.waitOn(WaitNames, 0)
	case m.now < m.treeLease.changesFrom && !mutant.On(mutant.RemoveDuringTreeLease):
		m.wakeCallsAt(m.treeLease.changesFrom)
		c.waitOn(WaitNames, 0)
	}
}

// certainName returns the inode of a cached name if the name lease or the tree lease proves that no other mount
// changed the name before the call began. Otherwise it returns 0. It may end the attempt to renew the tree lease.
func (c *Call) certainName(dir Ino, name string) Ino {
	m := c.m
	if !m.catalog.format2() || !m.session.leasesValid() || !dir.IsDir() { // Format 1 has no tree lease.
		return 0
	}
	hash := m.cfg.Super.NameHash(name)
	p := m.cache.page(m.cache.leaf(dir, hash))
	value := p.Get(fsformat.EntryKey(hash, name))
	if value == "" || p.lease != noLease || p.validAt >= c.start || p.validAt < c.start-m.cfg.AttrTimeout {
		return 0 // Neither the name lease nor the tree lease would save a request here.
	}
	ino := fsformat.DecodeEntry(value).Ino
	if c.Alone() && p.validAt >= m.nameLease.aloneSince || ino.IsDir() && c.treeLeaseCovers(p) {
		return ino
	}
	return 0
}

// treeLeaseCovers reports whether the names of directories in a page are current. It waits for a renewal only if
// the renewal is likely to cover the page.
func (c *Call) treeLeaseCovers(p *page) bool {
	m := c.m
	covered, expired := m.treeLease.covers(p, c.start)
	// The read could be queued behind a write that a full store refuses.
	if expired && m.stall.stuck == 0 {
		c.waitOn(WaitPage, 0)
	}
	return covered && !expired
}
