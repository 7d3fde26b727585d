package mount

import (
	"slices"
	"time"

	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// tally counts the inodes that have names, in a file system of format 2.
//
// Each session keeps a balance: the inodes that it has created, less those whose last name it has removed.
//
//  1. Each slot holds the balance. Heartbeats and recovery copy it from the last slot into the session object.
//  2. The object of a crashed session stays forever. A session that ends cleanly first adds its balance to the
//     [fsformat.Tally], which then lists the session for as long as its session object may exist. That entry keeps the
//     balance from being counted twice.
//  3. The count is the sum of all balances and a constant. [Call.CountInodes] finds that constant for a file system
//     that was upgraded or restored.
type tally struct {
	*env
	catalog *catalogView
	session *session
	peers   *peerTable
	pages   *pageStore

	balance int64 // balance includes the changes that are not committed.

	otherInodes int64 // otherInodes is the count without this session's balance. It is valid only if the known field is true.
	known       bool
	expiry      time.Duration // expiry is when otherInodes must be read again.
	reader      *task         // reader is the task that is reading otherInodes, or nil.
}

// inodesTimeout, multiplied by the number of other live sessions, is how long the mount caches other sessions'
// balances. Monitoring agents call statfs on every idle mount, so a fixed timeout would make the cost of those mounts
// quadratic.
const inodesTimeout = time.Second

// add changes the balance.
func (ty *tally) add(n int64) {
	if ty.catalog.format2() {
		ty.balance += n
	}
}

// read returns the zero value for a missing tally, and false for a damaged one.
func (ty *tally) read(t *task) (fsformat.Tally, revision, bool) {
	obj := t.get(fsformat.TallyKey)
	stored, err := fsformat.DecodeTally(obj.data)
	return stored, obj.revision, err == nil || obj.missing()
}

// deposit adds the session's balance to the stored tally, after the session's last slot. See step 2 of [tally].
func (ty *tally) deposit(t *task) {
	for ty.session.record.Inodes != 0 {
		stored, rev, intact := ty.read(t)
		if !intact || slices.Contains(stored.Included, ty.session.id) {
			return
		}
		included := []fsformat.SessionID{ty.session.id}
		for _, p := range ty.peers.list(t) {
			if slices.Contains(stored.Included, p.id) {
				included = append(included, p.id)
			}
		}
		stored.Ended, stored.Included = stored.Ended+ty.session.record.Inodes, included
		if _, ok := t.swap(fsformat.TallyKey, rev, stored.Encode()); ok {
			return
		}
	}
}

// sumBalances returns the sum of the balances of all other sessions, and the number of live sessions among them. It
// returns false if an object is damaged.
func (ty *tally) sumBalances(t *task) (sum int64, live int, stored fsformat.Tally, intact bool) {
	for {
		var rev revision
		if stored, rev, intact = ty.read(t); !intact {
			return 0, 0, stored, false
		}
		sum, live = stored.Ended, 0
		inParallel(t, ty.peers.list(t), func(t *task, p *peer) {
			record := p.record
			if record.State < fsformat.Recovered {
				record, _ = fsformat.DecodeSession(ty.peers.read(t, p).data) // A missing session has no balance.
				intact = intact && !p.damaged
			}
			if !p.ended {
				live++
			}
			if !slices.Contains(stored.Included, p.id) {
				sum += record.Inodes
			}
		})
		// A session that has ended in the meantime has moved its balance into the tally.
		if again := t.getChanged(fsformat.TallyKey, rev); again.sameContent(rev) {
			return sum, live, stored, intact
		}
	}
}

// refresh starts to read the balances of the other sessions, unless they are still valid at the given time.
func (ty *tally) refresh(at time.Duration) {
	if ty.expiry > at || ty.reader != nil {
		return
	}
	ty.reader = ty.spawn(func(t *task) {
		sum, live, stored, intact := ty.sumBalances(t)
		ty.otherInodes, ty.known = stored.Initial+sum, intact && stored.Counted
		ty.expiry, ty.reader = ty.now+time.Duration(max(live, 1))*inodesTimeout, nil
	})
}

// Inodes returns the number of files and directories that have names, including the root, or 0 if that number is
// unknown. The changes of another mount count from its next heartbeat. If the store does not respond within the
// given time, Inodes uses the last known balances.
func (c *Call) Inodes(patience time.Duration) (count int64, err error) {
	defer c.finish(&err)
	m := c.m
	if !m.session.ready {
		return 0, nil
	}
	c.enter()
	m.tally.refresh(c.start)
	if m.tally.expiry <= c.start && m.now < c.start+patience {
		m.wakeCallsAt(c.start + patience)
		c.wait()
	}
	if !m.tally.known {
		return 0, nil
	}
	return max(m.tally.otherInodes+m.tally.balance, 1), nil // A removal can be reported before the creation.
}

// Census holds the state of a count of all inodes. To count them:
//
//  1. During a freeze, call [Call.BeginCensus] and then [Call.TakeSnapshot].
//  2. After the freeze, call [Call.CountInodes], and remove the snapshot.
type Census struct{ balances int64 }

// BeginCensus reads the balances of all sessions. It removes a damaged tally.
func (c *Call) BeginCensus(census *Census) (err error) {
	defer c.finish(&err)
	c.enterWritable()
	m := c.m
	c.runJob(func(t *task) {
		if _, _, intact := m.tally.read(t); !intact {
			t.remove(fsformat.TallyKey)
		}
		sum, _, _, intact := m.tally.sumBalances(t)
		census.balances = sum + m.tally.balance
		if !intact {
			c.jobErrno = EIO
		}
	})
	return c.jobErrno.asError()
}

// CountInodes reads all directories of a snapshot, and corrects the tally. It fails with ESTALE if the snapshot has
// been removed, and with EIO if an object is damaged.
func (c *Call) CountInodes(census *Census, snapshot fsformat.Generation) (err error) {
	defer c.finish(&err)
	c.enterWritable()
	m := c.m
	c.runJob(func(t *task) {
		switch {
		case m.tally.recount(t, census, snapshot):
		case m.catalog.read(t) && m.catalog.current.Find(snapshot) == nil:
			c.jobErrno = ESTALE
		default:
			c.jobErrno = EIO
		}
	})
	return c.jobErrno.asError()
}

// recount finds the constant in step 3 of [tally], and reports whether it could read all objects.
func (ty *tally) recount(t *task, census *Census, snapshot fsformat.Generation) bool {
	count, intact := ty.countNamed(t, snapshot)
	for done := false; intact && !done; {
		stored, rev, ok := ty.read(t)
		if intact = ok; intact {
			stored.Counted, stored.Initial = true, count-census.balances
			_, done = t.swap(fsformat.TallyKey, rev, stored.Encode())
		}
	}
	ty.expiry = longAgo
	return intact
}

// countNamed counts the inodes in the tree of a snapshot. It returns false if a directory cannot be read.
func (ty *tally) countNamed(t *task, snapshot fsformat.Generation) (count int64, intact bool) {
	seen := map[Ino]uint64{} // seen is a sparse bitmap, because a file may have several names.
	count, intact = 1, true
	for next := []fsformat.PageID{fsformat.Root.Page()}; len(next) > 0 && intact; {
		level := next
		next = nil
		inParallel(t, level, func(t *task, id fsformat.PageID) {
			p := ty.pages.fetchAt(t, id, snapshot)
			intact = intact && p.state == pageLoaded
			for i := 0; i < fsformat.Fanout && p.IsSplit(); i++ {
				next = append(next, id.Child(i))
			}
			for _, row := range p.WithPrefix(fsformat.EntryPrefix) {
				ino := fsformat.DecodeEntry(row.Value).Ino
				if bit := uint64(1) << (ino % 64); seen[ino/64]&bit == 0 {
					seen[ino/64] |= bit
					if count++; ino.IsDir() {
						next = append(next, ino.Page())
					}
				}
			}
		})
	}
	return count, intact
}
