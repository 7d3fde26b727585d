package mount

import (
	"math"
	"slices"

	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// [Call.CreateSnapshot] takes a snapshot in these steps:
//
//  1. [Call.Freeze] brings all changes into the stored pages.
//  2. [Call.TakeSnapshot] adds a temporary snapshot to the catalog and raises the generation. A heartbeat then
//     proves that the freeze has lasted.
//  3. The end of the freeze lets the mounts continue. Each of them reads the catalog first.
//  4. Giving the snapshot a name makes it permanent and visible.
//
// These invariants hold for a snapshot S that has passed step 2:
//
//  1. A slot from before S has a generation of at most S, and a later slot has a higher one. No journal holds both.
//  2. A page's rows are saved before a slot from after S first changes the stored page; see saved.go.
//  3. Garbage from after S is not deleted if it existed at S; see held.go.
//
// If the freeze expires during step 2, the mounts may disagree about the generation until the next freeze. That is
// harmless, because the snapshot between the two generations is never read.

// recordSnapshot performs step 2. It sets the generation and the time of s, and adds s to the catalog.
func (f *freezer) recordSnapshot(t *task, s fsformat.Snapshot) (fsformat.Snapshot, Errno) {
	s.Time = f.wall
	errno := f.catalog.edit(t, func(c *fsformat.Catalog) Errno {
		switch earlier := c.Find(s.Generation); {
		case c.Generation == 0:
			return EOPNOTSUPP
		case c.Generation == math.MaxUint32:
			return EMLINK
		case earlier == nil || earlier.Owner != s.Owner || earlier.Seq != s.Seq:
			if len(c.Snapshots) >= fsformat.MaxCatalogEntries {
				return EMLINK
			}
			s.Generation = c.Generation
			c.Generation, c.Snapshots = c.Generation+1, append(c.Snapshots, s)
		}
		return 0
	})
	if !mutant.On(mutant.SnapshotWithoutHeartbeat) {
		f.session.awaitNewBeat(t)
	}
	return s, errno
}

// TakeSnapshot takes a temporary snapshot during a freeze that this mount owns. It fails with ESTALE if the freeze
// has expired, and with EOPNOTSUPP if the file system has format 1.
func (c *Call) TakeSnapshot() (s fsformat.Snapshot, err error) {
	defer c.finish(&err)
	c.enterWritable()
	m := c.m
	c.require(m.freezer.reached == frozen && m.freezer.wanted == frozen, ESTALE)
	m.freezer.requestSnapshot()
	if m.freezer.taken.Owner == 0 {
		c.wait()
	}
	return m.freezer.taken, m.freezer.errno.asError()
}

// RemoveSnapshot removes the snapshots that exist. Call [Call.FreeSnapshots] afterwards to free their space at once.
func (c *Call) RemoveSnapshot(generations ...fsformat.Generation) (err error) {
	defer c.finish(&err)
	c.enterWritable()
	c.runJob(func(t *task) {
		named := false
		c.jobErrno = c.m.catalog.edit(t, func(catalog *fsformat.Catalog) Errno {
			catalog.Snapshots = slices.DeleteFunc(catalog.Snapshots, func(s fsformat.Snapshot) bool {
				removed := slices.Contains(generations, s.Generation)
				named = named || removed && s.Name != ""
				return removed
			})
			return 0
		})
		if named {
			t.sleep(c.m.cfg.catalogLeaseTime() * 5 / 4) // Clocks run at different rates.
		}
	})
	return c.jobErrno.asError()
}

// tidyCatalog reads the catalog, and removes the temporary snapshots of ended sessions.
//
// A snapshot does not list a session that had an ID but no session object yet. Such a snapshot would keep all of the
// session's future blocks. tidyCatalog adds the mount's own session to such snapshots.
func (j *janitor) tidyCatalog(t *task) {
	if !j.catalog.read(t) {
		return
	}
	abandoned := func(s fsformat.Snapshot) bool {
		return s.Name == "" && s.Owner != j.session.id && j.peers.get(s.Owner).ended
	}
	missesSession := func(s fsformat.Snapshot) bool {
		return s.Generation < j.journal.firstGeneration && s.Follows(fsformat.BlockID{Session: j.session.id})
	}
	untidy := false
	for _, s := range j.catalog.current.Snapshots {
		if s.Name == "" && s.Owner != j.session.id {
			j.recovery.inspect(t, j.peers.get(s.Owner))
		}
		untidy = untidy || abandoned(s) || missesSession(s)
	}
	if !untidy {
		return
	}
	j.catalog.edit(t, func(c *fsformat.Catalog) Errno {
		c.Snapshots = slices.DeleteFunc(c.Snapshots, abandoned)
		for i, s := range c.Snapshots {
			if missesSession(s) {
				c.Snapshots[i].NextBlocks = append([]fsformat.BlockID{{Session: j.session.id}}, s.NextBlocks...)
			}
		}
		return 0
	})
	j.freeAt = longAgo
}
