package mount

import (
	"time"

	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// A mount of a snapshot and a mount with [Config.MaxStale] open cached files without any request. Two rules limit
// what their callers can see:
//
//  1. A result includes all changes that were committed at least MaxStale before the call began. The time for which the
//     kernel may cache the result counts towards that bound.
//  2. The mount proves once in each TTL that it may read the file system, and that its snapshot exists. A proof lasts
//     for accessTime. Without a proof, calls wait and the kernel's cached results have expired.

// opensFromCache reports whether the rules above apply.
func (c *Config) opensFromCache() bool { return c.Snapshot != 0 || c.MaxStale > 0 }

// accessTime is how long a proof of access lasts, from the start of its first request.
func (c *Config) accessTime() time.Duration { return 2 * c.Super.TTL }

// currentSince returns the oldest validAt that an open, a listing or a failed lookup accepts.
func (c *Call) currentSince() time.Duration { return c.start - c.m.cfg.MaxStale }

// Current is like Fresh, but allows the staleness of [Config.MaxStale].
func (c *Call) Current() { c.since = max(c.since, c.currentSince()) }

// proveAccess is the task that applies rule 2. It also stops any read-only mount whose file system is gone.
func (f *follower) proveAccess(t *task) {
	for {
		began := f.tick()
		f.incarnation.confirm(t, began)
		f.catalog.confirmSnapshot(t)
		f.accessUntil = began + f.cfg.accessTime()
		t.sleep(began + f.cfg.Super.TTL - f.now)
	}
}

// awaitAccess ends the attempt unless a proof of access was still valid when the call began.
func (c *Call) awaitAccess() {
	if m := c.m; m.cfg.opensFromCache() && m.follower.accessUntil <= c.start {
		c.wait()
	}
}

// timeLeft returns how much longer the kernel may cache a result that comes from a page.
func (c *Call) timeLeft(p *page) time.Duration {
	m := c.m
	left := m.cache.timeLeft(p)
	if m.cfg.opensFromCache() {
		left = min(left, max(m.follower.accessUntil-m.now, 0))
	}
	return left
}

// catalogLeaseTime is how long a mount trusts the names in its copy of the catalog. The removal of a snapshot returns
// only after that time, so that the snapshot's name is gone on all mounts.
func (c *Config) catalogLeaseTime() time.Duration { return c.nameLeaseTime() / 10 }

// NamedSnapshot returns the generation of a snapshot, or fails with ENOENT. It sees every creation and removal that
// completed before the call began, but allows the staleness of [Config.MaxStale] for a removal.
func (c *Call) NamedSnapshot(name string) (g fsformat.Generation, err error) {
	defer c.finish(&err)
	c.enter()
	v := &c.m.catalog
	trusted := max(v.cfg.catalogLeaseTime(), min(v.cfg.MaxStale, v.cfg.Super.TTL))
	if v.readAt <= c.start-trusted || v.current.Named(name) == nil {
		c.awaitCatalog()
	}
	s := v.current.Named(name)
	c.require(s != nil, ENOENT)
	return s.Generation, nil
}
