package mount

import (
	"slices"
	"time"

	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// Call is one file system operation, across all its attempts.
//
// Each method first collects its pages and leases and checks its arguments, and only then makes changes. The
// helpers that collect and check end the attempt by panicking with an abort, which the method's deferred
// finish turns into its error.
//
// A call that waits for a page keeps its leases on the pages that sort before that page, and unpins all other leases.
// Mounts therefore cannot wait for each other in a cycle, and a call does not lose its progress.
type Call struct {
	m     *Machine
	start time.Duration
	since time.Duration // since is the oldest page.validAt that the call accepts.
	// namesSince is like since, but applies only to the directory pages that Lookup reads. Both limits apply.
	namesSince time.Duration
	// losses is the value of lossReport.count when the call began.
	losses uint64

	user         User // user is nil if the call ignores the sticky bit.
	unprivileged bool
	deleting     bool // deleting reports that the call deletes a file, which must work during a stall.
	locking      bool // locking reports that the call changes a lock, which must work beyond the quota.
	internal     bool // internal reports that one of the mount's tasks makes the call.
	// beyondClose reports that the call has changed an inode, and that no later close will wait for that change.
	beyondClose bool
	// ignoresContent reports that the attempt neither reads nor changes inline rows of the pages that it leases.
	ignoresContent bool

	// These fields describe the current attempt.
	seen, leases []*page
	nodes        []*node
	waitKind     WaitKind
	waitHolder   fsformat.SessionID

	used, pinned  []*page // used and pinned list the pages that count this call in their users field and their pins field.
	staleLink     int
	suspect       Ino // suspect is the inode that the last retry was for, and retries counts those retries.
	retries       int
	listed        uint64 // listed is the name hash up to which ReadDir has found only empty pages.
	lockWait      lockWait
	freezeOptions FreezeOptions
	unlocking     bool // unlocking reports that the call drops locks or clears Inode.Keeper. If the call failed, the locks or the Keeper value would stay behind.
	progress
}

// progress holds the state that a call keeps across its attempts in the current session.
type progress struct {
	restarts    uint64
	admitted    bool   // admitted reports that the call has passed the check of the memory limits.
	syncSlot    uint64 // syncSlot-1 is the slot that the call waits for. syncSlot is 0 before the first attempt.
	closeWaited bool   // closeWaited reports that Flush has finished waiting, with the result closeErrno.
	closeErrno  Errno
	job         *task
	jobErrno    Errno // jobErrno is the result of a job that can fail.
	freezing    bool  // freezing reports that the call has begun a freeze and not yet returned.
	confirmed   bool  // confirmed reports that the freeze was still valid when the call began.
	// doubting reports that the call has found inconsistent pages. doubtedAt is when that first happened.
	doubting  bool
	doubtedAt time.Duration
	holeCheck holeCheck
	// heartbeatAwaited reports that the call has begun to wait for a sign of life from a lock's holder.
	heartbeatAwaited bool
	// roomDeadline is when the call stops waiting for a better report of the free space, or 0 before it has waited.
	roomDeadline time.Duration
}

// abort is the panic value that ends an attempt.
type abort struct{ err error }

// Begin starts a call.
func (m *Machine) Begin() *Call {
	m.tick()
	return &Call{
		m: m, start: m.now, since: m.now - m.cfg.AttrTimeout, namesSince: longAgo,
		losses: m.files.loss.count, staleLink: -1, progress: progress{restarts: m.session.restarts},
	}
}

// beginInternal implements [callSource].
func (m *Machine) beginInternal() *Call {
	c := m.Begin()
	c.internal = true
	return c
}

// Fresh makes the call see every operation that completed before Begin, regardless of the attribute timeout
// and of [Config.MaxStale].
func (c *Call) Fresh() { c.since = max(c.since, c.start) }

// End ends the call, whether or not it has completed.
func (c *Call) End() {
	c.pin(nil)
	for _, p := range c.used {
		p.users--
	}
	c.used = nil
	if c.freezing && c.restarts == c.m.session.restarts {
		c.freezing = false
		c.m.freezer.wantStage(notFrozen)
	}
}

// finish must be deferred by every method. It saves the inodes that the attempt has changed.
func (c *Call) finish(err *error) {
	if r := recover(); r != nil {
		a, ok := r.(abort)
		if !ok {
			panic(r)
		}
		*err = a.err
	} else {
		c.saveNodes()
	}
	if *err != ErrWait {
		c.pin(nil)
	}
	c.seen, c.leases, c.nodes = c.seen[:0], c.leases[:0], c.nodes[:0]
	c.ignoresContent = false
}

func (c *Call) fail(errno Errno) { panic(abort{errno}) }

// require fails the call unless ok is true.
func (c *Call) require(ok bool, errno Errno) {
	if !ok {
		c.fail(errno)
	}
}

// wait ends the attempt and unpins all leases.
func (c *Call) wait() { c.suspend(nil) }

// waitFor ends the attempt to wait for a page. If pin is set, the call also keeps that page's lease once the
// mount has it.
func (c *Call) waitFor(awaited *page, pin bool) {
	var keep []*page
	for _, p := range slices.Concat(c.pinned, c.leases) {
		if p.ID.Compare(awaited.ID) < 0 && !slices.Contains(keep, p) {
			keep = append(keep, p)
		}
	}
	if pin {
		keep = append(keep, awaited)
	}
	c.waitKind, c.waitHolder = WaitPage, awaited.blockedBy
	c.suspend(keep)
}

// suspend ends the attempt. It keeps the given leases, and keeps the pages that the attempt used in the cache.
func (c *Call) suspend(keep []*page) {
	c.require(!c.m.retrier.denied || c.unlocking, EACCES)
	c.pin(keep)
	for _, p := range c.seen {
		if !slices.Contains(c.used, p) {
			p.users++
			c.used = append(c.used, p)
		}
	}
	panic(abort{ErrWait})
}

// pin replaces the call's pins.
func (c *Call) pin(pages []*page) {
	for _, p := range pages {
		p.pins++
	}
	for _, p := range c.pinned {
		if p.pins--; p.pins == 0 && p.lease == leaseClosing {
			c.m.leases.requestReview(c.m.now)
		}
	}
	c.pinned = pages
}

// enter starts an attempt.
func (c *Call) enter() {
	m := c.m
	c.waitKind, c.waitHolder = "", 0
	c.require(m.fatal == 0, m.fatal)
	c.require(!m.closing, EBADF)
	if c.restarts != m.session.restarts {
		c.pinned, c.used, c.progress = nil, nil, progress{restarts: m.session.restarts}
	}
	if !m.session.ready {
		c.wait()
	}
	c.awaitAccess()
}

func (c *Call) enterWritable() {
	c.enter()
	c.require(!c.m.cfg.ReadOnly, EROFS)
	c.require(!c.m.cfg.onlyLocks || c.locking || c.unlocking || c.internal, EROFS)
}

// enterToChange starts an attempt that changes rows. It waits during a freeze and while too much data is not
// stored yet. The memory limits are checked only until the call has passed them once. Otherwise the pages
// that the call loads could block the call itself.
func (c *Call) enterToChange() {
	c.enterWritable()
	m := c.m
	if m.freeze.stopsChanges() && !(c.deleting && m.freeze.waitsForStall()) {
		c.waitOn(WaitFreeze, m.freeze.current.Owner)
	}
	if c.admitted || c.unlocking {
		return
	}
	if c.batchIsFull() || m.checkpoints.farBehind() {
		c.waitForStore()
	}
	if m.cache.leasedBytes > m.cfg.CacheBytes {
		m.leases.relieveCache()
		if m.cache.leasedBytes > 2*m.cfg.CacheBytes && !(c.deleting && m.stall.active()) {
			c.waitForStore()
		}
	}
	c.admitted = true
}

// waitForStore ends the attempt to wait for writes, unless the store has no space for them.
func (c *Call) waitForStore() {
	errno := c.refusal()
	c.require(errno == 0, errno)
	if until := c.m.space.doubtUntil; c.m.now < until {
		c.m.wakeCallsAt(until)
		c.waitOn(WaitSpace, 0)
	}
	c.waitOn(WaitJournal, 0)
}

// refusal returns the error for a call that would wait for writes to a full store, and 0 otherwise. An earlier refusal
// of a block counts only if the store refuses the block again during the call, because the caller may just have freed
// space.
func (c *Call) refusal() Errno {
	if m := c.m; m.stall.active() && m.stall.blockRefusedAt >= c.start {
		return m.stall.errno
	}
	return c.m.stall.stuck
}

// runJob runs body as a task, once for each session, and ends the attempt until the task has finished.
func (c *Call) runJob(body func(*task)) {
	if c.job == nil {
		c.job = c.m.spawn(body)
	}
	if !c.job.done {
		c.wait()
	}
}

// read returns a page that includes all operations that completed before the given time. The page may be missing.
func (c *Call) read(id fsformat.PageID, since time.Duration) *page {
	m := c.m
	p := m.cache.page(id)
	c.seen = append(c.seen, p)
	if p.state == pageDamaged {
		since = max(since, c.start)
	}
	switch {
	case p.held():
		if !m.session.leasesValid() {
			c.wait()
		}
	case p.state == pageUnknown || p.validAt < since:
		m.loader.request(p, since, false)
		c.waitFor(p, false)
	}
	c.require(p.state != pageDamaged, EIO)
	return p
}

// lease returns a page that the call may change, or a missing page.
func (c *Call) lease(id fsformat.PageID) *page {
	m := c.m
	p := m.cache.page(id)
	c.seen = append(c.seen, p)
	switch {
	case p.lease == leaseHeld || p.lease == leaseClosing && slices.Contains(c.pinned, p):
		if !m.session.leasesValid() {
			c.wait()
		}
		c.useContent(p)
		c.reserveCopy(p)
		p.usedAt = m.now
		c.leases = append(c.leases, p)
	case p.lease != noLease:
		c.waitFor(p, false)
	case p.state == pageLoaded || p.state == pageUnknown || p.validAt < c.start:
		p.pins++ // the request must see that a call is waiting
		m.loader.request(p, longAgo, true)
		p.pins--
		c.waitFor(p, true)
	}
	c.require(p.state != pageDamaged, EIO)
	return p
}

// prefetch starts to read a page unless the cached page is recent enough.
func (c *Call) prefetch(id fsformat.PageID, since time.Duration) {
	c.m.loader.request(c.m.cache.page(id), since, false)
}

// retry makes the call accept only pages that are read from now on. A call uses retry when one page refers to
// something that another page lacks, which is normal if the pages were read at different times. If retrying
// does not help, the file system is damaged.
func (c *Call) retry(ino Ino, missing fsformat.PageID) {
	if c.suspect != ino {
		c.suspect, c.retries = ino, 0
	}
	if c.retries++; c.retries > 3 {
		c.damaged(missing)
	}
	c.since = c.m.tick()
}

// damaged fails the call because a page lacks something that must exist.
//
// If the mount's clock stood still, as on a suspended virtual machine, the mount may have lost its leases without
// knowing it. Its cached pages then disagree with the stored pages, although nothing is damaged. The call therefore
// first waits for a heartbeat, which either succeeds or ends the session.
func (c *Call) damaged(id fsformat.PageID) {
	m := c.m
	if !m.cfg.ReadOnly && m.stall.stuck == 0 {
		if !c.doubting {
			c.doubting, c.doubtedAt = true, m.now
			m.session.requestBeat()
		}
		if m.session.beatSent < c.doubtedAt {
			c.wait()
		}
	}
	m.reportDamage(id.Key())
	m.wake()
	c.fail(EIO)
}

// sessionAlive reports whether another session had not ended when the call began.
func (c *Call) sessionAlive(id fsformat.SessionID) bool {
	m := c.m
	p := m.peers.get(id)
	if !p.ended && p.checkedAt < c.start {
		if c.job == nil || c.job.done {
			c.job = m.spawn(func(t *task) {
				if m.cfg.ReadOnly {
					m.peers.read(t, p)
				} else {
					m.recovery.inspect(t, p)
				}
			})
		}
		c.suspend(slices.Clone(c.leases))
	}
	return !p.ended
}
