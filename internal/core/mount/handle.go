package mount

import (
	"cmp"
	"slices"
	"time"

	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// Handle is an open file or directory.
type Handle struct {
	ino  Ino
	file *openFile // file is nil after Release.
	// losses is the value of lossReport.count when the handle was opened, or when an fsync of the handle last reported
	// a loss. lossesAtClose is the value when a close last reported a loss.
	losses, lossesAtClose uint64

	hold    *Call // hold pins the lease between the parts of an append.
	wrote   bool
	changed bool // changed reports that a close of the handle must store the file's changes.
	// sawOtherHost reports that the handle has found its shared memory file in use on another host; see shm.go.
	sawOtherHost bool
	// closeSlot-1 is the last slot that a close has to wait for. closeSlot is 0 unless the caller uses MarkClose.
	closeSlot uint64
}

// Ino returns the handle's inode number.
func (h *Handle) Ino() Ino { return h.ino }

// openFiles holds the state of the open files, and remembers the changes and locks that they have lost.
type openFiles struct {
	*env
	cache   *pageCache
	journal *journal
	leases  *leaseTable

	open map[Ino]*openFile
	loss lossReport
	// incomplete holds the files that lost writes after they were closed, with the cause.
	incomplete map[Ino]Errno
	unlocks    uint64 // unlocks counts the session's changes of locks, to wake the calls that wait for a lock.
}

// openFile is the state that the handles of one inode share.
type openFile struct {
	handles   int
	openedAt  time.Duration // openedAt is the time up to which the last Open has seen all changes.
	changedIn uint64        // changedIn is the slot of the last change.
	lookups   int           // lookups counts the names that were found in the directory since the last Open.
	locks     []fsformat.Lock
	origins   lockOrigins
	changing  bool  // changing reports that a call has needed the file's lease.
	closeDue  bool  // closeDue reports that a handle has changed the file since the last close that stored the file's changes.
	original  bool  // original reports that the file counts among the [originals].
	kept      bool  // kept reports that Inode.Keeper names this session.
	fenced    bool  // fenced reports that the file is lost with the session; see [Call.Fence].
	lost      Errno // lost is the error of every operation after the file has lost changes or locks.
}

// lossReport describes the last time that the mount lost changes. As with write-back errors on Linux, each handle that
// was open then reports the loss once. If no such handle reports the loss, a handle that is opened later reports it.
//
// A loss that a close has reported is reported again by the next fsync, because the kernel discards the result of the
// closes that exec and exit make.
type lossReport struct {
	count                     uint64
	errno                     Errno
	reported, reportedAtClose bool
}

// report returns the error of a loss that a call must report, or 0. atBegin is the value of l.count when the call
// began. The handle may be nil.
func (l *lossReport) report(h *Handle, atBegin uint64) Errno {
	if l.count == 0 || l.reported && atBegin == l.count && (h == nil || h.losses == l.count) {
		return 0
	}
	if l.reported = true; h != nil {
		h.losses = l.count
	}
	return l.errno
}

// reportAtClose is like report, but leaves the loss for an fsync to report again.
func (l *lossReport) reportAtClose(h *Handle, atBegin uint64) Errno {
	if l.count == 0 || (l.reported || l.reportedAtClose) && atBegin == l.count && max(h.losses, h.lossesAtClose) == l.count {
		return 0
	}
	l.reportedAtClose, h.lossesAtClose = true, l.count
	return l.errno
}

// loseSession marks the files that a lost session affects, before the mount discards the session's state. It returns
// the error for the lost changes, or 0 if all changes are committed.
func (fs *openFiles) loseSession() (errno Errno) {
	if fs.journal.lastSlot() > fs.journal.committed {
		errno = fs.lost
		fs.loss = lossReport{count: fs.loss.count + 1, errno: errno}
	}
	fs.noteIncomplete()
	fs.failHandles()
	fs.unlocks = 0
	return errno
}

// failHandles disables the handles whose changes or locks end with the session.
func (fs *openFiles) failHandles() {
	for ino, f := range fs.open {
		if f.changedIn > fs.journal.committed || len(f.locks) > 0 || f.fenced {
			f.lost = fs.lost
			delete(fs.open, ino)
		}
		f.changedIn, f.kept, f.locks = 0, false, nil
	}
}

// maxIncomplete limits how many incomplete files the mount remembers from earlier sessions.
const maxIncomplete = 1 << 16

// noteIncomplete remembers the closed files that lose uncommitted writes when the session ends. Such a file has no open
// handle to report the loss. The program that wrote such a file may be about to rename it over a good file.
func (fs *openFiles) noteIncomplete() {
	if len(fs.incomplete) > maxIncomplete {
		clear(fs.incomplete)
	}
	for _, p := range fs.leases.pages {
		for _, undo := range []map[string]string{p.undoOpen, p.undoFlushing} {
			for key, old := range undo {
				row := fsformat.Row{Key: key}
				if p.ID.Kind != fsformat.InodePage || row.Kind() != fsformat.InodeRow || old == "" {
					continue
				}
				ino := row.Ino(p.ID)
				n, f := nodeIn(p, ino), fs.open[ino]
				if own := fs.cache.pages[ino.OwnPage()]; own != nil && p.HasMoved(ino) {
					n = nodeIn(own, ino)
				}
				if n != nil && n.Changes != fsformat.DecodeInode(old).Changes &&
					(f == nil || f.changedIn <= fs.journal.committed) {
					fs.incomplete[ino] = fs.lost
				}
			}
		}
	}
}

// takeIncomplete returns and forgets the reason why a closed file has lost writes, or returns 0.
func (fs *openFiles) takeIncomplete(ino Ino) Errno {
	errno := fs.incomplete[ino]
	delete(fs.incomplete, ino)
	return errno
}

// newHandle opens a file for a call that has seen all changes before the given time.
func (fs *openFiles) newHandle(ino Ino, began time.Duration) *Handle {
	f := fs.open[ino]
	if f == nil {
		f = &openFile{}
		fs.open[ino] = f
	}
	f.handles++
	f.openedAt, f.lookups = max(f.openedAt, began), 0
	return &Handle{ino: ino, file: f, losses: fs.loss.count}
}

// closeHandle closes a handle. It reports whether that was the last handle of one of the [originals].
func (fs *openFiles) closeHandle(h *Handle) (releasedOriginal bool) {
	f := h.file
	h.file = nil
	f.handles--
	if f.handles != 0 || fs.open[h.ino] != f {
		return false
	}
	delete(fs.open, h.ino)
	return f.original
}

// noteLockChange lets the calls that wait for a lock try again.
func (fs *openFiles) noteLockChange() {
	fs.unlocks++
	if fs.callWake != never {
		fs.wake()
	}
}

func (c *Call) useHandle(h *Handle) {
	c.require(h.file != nil, EBADF)
	c.require(h.file.lost == 0, h.file.lost)
}

// Link is one step of a path: the name Name in the directory Dir refers to Ino.
type Link struct {
	Dir  Ino
	Name string
	Ino  Ino
}

// Open opens a file or a directory. It sees every change that completed before the call began. path holds the
// steps by which the caller found the inode. If a step is out of date, Open fails with ESTALE, and a new
// lookup finds the current inode. Open and CheckPath allow the staleness of [Config.MaxStale].
func (c *Call) Open(ino Ino, path []Link) (h *Handle, a Attr, err error) {
	c.Current()
	return c.OpenCached(ino, path)
}

// OpenCached is like Open, but accepts cached pages as GetAttr does. It is for a caller that needs only the attributes.
func (c *Call) OpenCached(ino Ino, path []Link) (h *Handle, a Attr, err error) {
	defer c.finish(&err)
	c.enter()
	c.prefetch(c.m.cache.pageOf(ino), c.since)
	c.checkPath(path)
	n := c.readNode(ino)
	h = c.m.files.newHandle(ino, c.currentSince())
	if !c.m.stall.active() && !c.m.cfg.ReadOnly && !ino.IsDir() { // A file that is opened during a stall does not count among the originals, because no copy of it can be written.
		h.file.original = true
	}
	return h, c.attr(n), nil
}

// CheckPath fails with ESTALE if a step of a path was out of date when the call began.
func (c *Call) CheckPath(path []Link) (err error) {
	defer c.finish(&err)
	c.enter()
	c.Current()
	c.checkPath(path)
	return nil
}

func (c *Call) checkPath(path []Link) {
	var uncertain []int
	for i, l := range path {
		c.require(l.Dir.IsDir(), ENOTDIR)
		if c.certainName(l.Dir, l.Name) != l.Ino {
			uncertain = append(uncertain, i)
			c.prefetch(c.m.cache.leaf(l.Dir, c.m.cfg.Super.NameHash(l.Name)), c.since)
		}
	}
	for _, i := range uncertain {
		l := path[i]
		c.staleLink = i
		c.require(c.locate(l.Dir, l.Name, c.readRecent).Ino == l.Ino, ESTALE)
	}
	c.staleLink = -1
}

// StaleLink returns the index of the step that made Open or CheckPath fail with ESTALE, or -1.
func (c *Call) StaleLink() int { return c.staleLink }

// Sync waits until all changes that the mount has made so far are durable. The handle may be nil.
func (c *Call) Sync(h *Handle) (err error) {
	defer c.finish(&err)
	c.require(h == nil || h.file != nil, EBADF)
	if errno := c.m.files.loss.report(h, c.losses); errno != 0 {
		return errno
	}
	c.enter()
	if h != nil {
		c.useHandle(h)
	}
	c.awaitEarlierChanges()
	return nil
}

// Drain waits like Sync, but does not report lost changes. It is for callers that cannot pass an error on.
func (c *Call) Drain() (err error) {
	defer c.finish(&err)
	c.enter()
	c.awaitEarlierChanges()
	return nil
}

// awaitEarlierChanges waits until the changes from before the call are committed.
func (c *Call) awaitEarlierChanges() {
	m := c.m
	if c.syncSlot == 0 {
		c.syncSlot = m.journal.lastSlot() + 1
	}
	if slot := c.syncSlot - 1; m.journal.committed < slot {
		m.journal.flushUpTo(slot)
		c.waitForStore()
	}
}

// Flush handles the close of a file descriptor. It drops the owner's fcntl locks on the file, and reports lost
// writes. If the handle has changed the file, Flush waits until the file's content and name are committed. With
// Config.WriteBack, it waits only while space is low. Other mounts do not need the wait, because they recall the lease.
func (c *Call) Flush(h *Handle, owner uint64) (err error) {
	defer c.finish(&err)
	c.require(h.file != nil, EBADF)
	if h.changed && !c.closeWaited {
		h.file.closeDue = false
		errno := c.awaitFile(h)
		c.closeWaited, c.closeErrno = true, errno
	}
	c.dropOwnerLocks(h, owner)
	if h.wrote {
		if errno := c.m.files.loss.reportAtClose(h, c.losses); errno != 0 {
			return errno
		}
		c.require(c.m.fatal == 0, c.m.fatal)
	}
	return cmp.Or(h.file.lost, c.closeErrno).asError()
}

// awaitFile waits until a file's changes are committed, if a close must wait for them. It returns an error
// instead of failing the call, because a close that fails must still drop its locks.
func (c *Call) awaitFile(h *Handle) Errno {
	m, f := c.m, h.file
	if f.lost != 0 || f.changedIn <= m.journal.committed {
		return 0
	}
	if !m.working() {
		return cmp.Or(m.fatal, EBADF)
	}
	if c.enter(); c.syncSlot == 0 {
		c.syncSlot = f.changedIn + 1
		if h.closeSlot != 0 {
			c.syncSlot = min(c.syncSlot, h.closeSlot) // closeSlot may be from an earlier session, whose slot numbers were higher.
		}
	}
	switch slot := c.syncSlot - 1; {
	case slot <= m.journal.committed:
	case m.cfg.WriteBack && !m.space.isLow():
		m.originals.noteUnflushedClose(slot)
	case m.retrier.denied:
		return EACCES
	case c.refusal() != 0:
		return c.refusal()
	default:
		m.journal.flushUpTo(slot)
		c.waitForStore()
	}
	return 0
}

// Release closes a handle and drops the locks that were taken through it.
func (c *Call) Release(h *Handle) error {
	if h.file == nil {
		return EBADF
	}
	err := c.cleanUp(h)
	if err == ErrWait {
		return err
	}
	if c.m.files.closeHandle(h) {
		c.m.originals.noteReleased(h.ino)
	}
	return err
}

func (c *Call) cleanUp(h *Handle) (err error) {
	defer c.finish(&err)
	c.dropLocks(h, slices.Clone(h.file.origins[h])...)
	if f := h.file; f.kept && f.handles == 1 && c.m.working() {
		c.unlocking = true
		c.enterToChange()
		if n := c.tryLeaseNode(h.ino); n != nil {
			n.Keeper, n.changed = 0, true
		}
	}
	return nil
}
