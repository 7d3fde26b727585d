package mount

import (
	"slices"
	"time"

	"github.com/foci-store/foci/internal/core/mutant"
)

// nameLease lets the only session of a file system trust its cached names. The kernel does not report which cached
// names a system call has used, so it may cache a name only while no other mount can remove or replace that name.
//
// The lease is not stored. It follows from two rules:
//
//  1. A mount lists the sessions. If all other sessions have ended, the mount has the lease for nameLeaseTime from the
//     start of that listing.
//  2. A new session stores its object and then lists the sessions. If any other session has not ended, the new session
//     must wait before it removes or replaces a name. It waits until every name lease from before its start has
//     expired.
//
// The lease does not cover attributes or missing names, so a new session can create and write files at once.
// The [treeLease] covers some names while there are other sessions.
type nameLease struct {
	*env
	session *session
	peers   *peerTable

	// No other session removes or replaces a name between aloneSince and aloneUntil.
	aloneSince, aloneUntil time.Duration
	removalsFrom           time.Duration // removalsFrom is when the name leases of all other sessions have expired.
	listSessionsAt         time.Duration // listSessionsAt is the earliest time for the next listing.
}

// nameLeaseTime is the duration of a name lease. All mounts of a file system must agree on it.
func (c *Config) nameLeaseTime() time.Duration { return min(c.Super.TTL/4, time.Second) }

// join applies rule 2 of [nameLease], once the session object is stored. The wait is 25% longer than a lease,
// because clocks run at different rates, and because the kernel starts a name's timeout only when it
// receives the response.
func (nl *nameLease) join() {
	nl.removalsFrom = nl.now + nl.cfg.nameLeaseTime()*5/4
	nl.startSessionListing()
}

func (nl *nameLease) startSessionListing() {
	nl.listSessionsAt = never
	nl.spawn(nl.checkSessions)
}

// checkSessions takes or extends the name lease if all other sessions have ended.
func (nl *nameLease) checkSessions(t *task) {
	asked, duration := nl.now, nl.cfg.nameLeaseTime()
	others := nl.peers.list(t)
	// One read of each session is enough. A clean end removes the session from the listing, and the patrol
	// notices a crash.
	unread := slices.DeleteFunc(slices.Clone(others), func(p *peer) bool { return p.checkedAt != longAgo })
	inParallel(t, unread, func(t *task, p *peer) { nl.peers.read(t, p) })
	if slices.ContainsFunc(others, func(p *peer) bool { return !p.ended }) {
		nl.listSessionsAt = nl.now + duration
		return
	}
	if nl.now >= nl.aloneUntil {
		nl.aloneSince = nl.now // Another session may have come and gone since the last lease.
	}
	// The name lease must not outlast this session's lease, because other mounts may then recover this session as dead.
	// A new session does not wait for the name lease of a recovered session.
	nl.aloneUntil = min(asked+duration, nl.session.leaseEnd())
	nl.removalsFrom, nl.listSessionsAt = longAgo, asked+duration/4
}

// awaitNameLeases ends the attempt while another mount may rely on its cached names.
func (c *Call) awaitNameLeases() {
	if m := c.m; m.now < m.nameLease.removalsFrom && !mutant.On(mutant.RemoveDuringNameLease) {
		m.wakeCallsAt(m.nameLease.removalsFrom)
		c.waitOn(WaitNames, 0)
	}
}

// Alone reports whether the mount has the name lease, and tries to take or extend the lease in the background.
// A read-only mount never has the lease, because other mounts can see it only after it has taken a lock.
func (c *Call) Alone() bool {
	m := c.m
	if m.cfg.ReadOnly || m.cfg.onlyLocks || !m.session.ready || !m.working() {
		return false
	}
	if m.now >= m.nameLease.listSessionsAt {
		m.nameLease.startSessionListing()
	}
	return m.now < m.nameLease.aloneUntil
}

// CurrentNames makes the call's lookups see every change of names that completed before Begin. Unlike Fresh, it
// accepts cached attributes, and also the cached names that the name lease or the tree lease covers.
func (c *Call) CurrentNames() {
	c.namesSince = c.currentSince()
	if c.Alone() {
		c.namesSince = min(c.start, c.m.nameLease.aloneSince)
	}
}

// namedAttr describes an inode that was found or created under a name in the given directory page.
func (c *Call) namedAttr(n *node, dir *page) Attr {
	m, a := c.m, c.attr(n)
	a.Valid = min(a.Valid, c.timeLeft(dir))
	if m.cfg.opensFromCache() {
		a.NameValid = a.Valid
	}
	if m.now < m.nameLease.aloneUntil && (dir.held() || dir.validAt >= m.nameLease.aloneSince) {
		a.NameValid = min(m.nameLease.aloneUntil-m.now, a.Valid)
	}
	return a
}
