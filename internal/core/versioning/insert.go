package versioning

import (
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/paxos"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// An insertion stores a version from another store under a given ID. It repeats these steps until the
// object has the version:
//
//  1. Read the current version, and look up the ID in the version set.
//  2. If the ID is higher than the current version's ID, store the version by compare-and-set on the record that was
//     read. The condition ensures that no other client has added and erased the ID since the lookup.
//  3. Otherwise store it as a noncurrent version, and settle the object.
//  4. If a concurrent deletion has missed the version and made an older version current, make the inserted version current.
//  5. If the object's first write or a deletion could have set a floor above the ID, ask every group for its floor. If
//     that risk is already known, also ask before step 2. Without object lock, every group must then also store the
//     version, so that all of them refuse a delayed floor.
//
// An insertion erases nothing and states no floor, so versions with lower IDs can be inserted later, in any order.

var (
	errErased = &foci.Error{
		Kind: foci.Gone, Msg: "the version ID cannot be used, because that version was deleted permanently, or the object's older versions were deleted", Fix: "store the content as a new version",
	}
	errUnversioned = &foci.Error{Kind: foci.Invalid, Msg: "the bucket does not keep versions", Fix: "enable versioning"}
	errMigrating   = &foci.Error{Kind: foci.Busy, Msg: "the bucket's earlier versions are still being migrated", Fix: "try again when foci bucket stat no longer shows the migration"}
	errImmutable   = &foci.Error{
		Kind: foci.Denied, Msg: "the bucket has object lock, and already holds the version with older content", Fix: "store the content as a new version", Err: foci.Cause(foci.ErrLocked),
	}
)

// ErrDegraded is the error, or the cause of the error, of an insertion that needs a group that is down.
var ErrDegraded error = &foci.Error{
	Kind: foci.NoQuorum, Msg: "storing this version needs every group, and a group is down", Fix: "run foci node ls to see which nodes are down",
}

type insertion struct {
	*Machine[bool]
	v         Import
	watermark foci.Version // watermark is the highest watermark that the reads have returned.
	// emptied is the highest base at which a read found the object without any version.
	emptied foci.Version
	// old reports that a group outside the quorum may have a watermark above the ID.
	old bool
	// belowBase reports that the object had a base at or above the ID while the inserted version was not current. Only
	// then can a deletion's floor cover the ID.
	belowBase bool
	// contested reports that a deletion may be stating a floor above the ID.
	contested bool
	// raised reports that the consistency level has been raised, so that the remaining steps must reach every group.
	raised bool
}

// minWatermarkAge is half of the age at which tombstones are destroyed by default. The other half allows for wrong clocks.
const minWatermarkAge = 12 * time.Hour

// NewInsert returns a machine that gives an object the version v. The version is current if no version has a
// higher ID. If the object has that ID with an older Written, the machine replaces the version's content. If the
// object has another null version, v becomes an ordinary version.
//
// The result reports whether the object has the version. It is false only if v.Record.Op is zero and the machine needs
// the record. A caller can thus pass no record to check for the version before it uploads content. The machine fails
// with Gone if an erasure covers the ID.
func NewInsert(cfg quorum.Config, n foci.Name, v Import) *Machine[bool] {
	cfg.NoFloor = true
	m := &insertion{Machine: newMachine[bool](cfg, n), v: v}
	m.old = !cfg.Plan.Locked && v.ID.Time < cfg.Clock()-int64(minWatermarkAge)
	m.inserts, m.start = true, m.read
	return m.Machine
}

// Sent reports whether a replica may hold the record of an insertion, so that the record's chunks must stay.
func (o *operation) Sent() bool { return o.offered }

func (m *insertion) again(now time.Duration) quorum.Out { return m.restart(now, m.read) }

func (m *insertion) read(now time.Duration) quorum.Out {
	if m.v.Degraded && m.raised {
		return m.fail(ErrDegraded)
	}
	return m.versioned(now, foci.Version{}, func(now time.Duration, c Current) quorum.Out {
		m.watermark = foci.Later(m.watermark, c.State.Watermark.Version)
		if c.State.BaseOp.IsVersioned() && c.ID.IsZero() && !c.Header.Older {
			m.emptied = foci.Later(m.emptied, c.State.Base)
		}
		if c.ID == m.v.ID {
			m.noteBase(c.Header.Prev)
		} else if c.State.BaseOp.IsVersioned() {
			m.noteBase(c.State.Base)
		}
		switch {
		case m.cfg.Plan.Versioning == record.VersioningOff:
			return m.fail(errUnversioned)
		case m.cfg.Plan.Migrating:
			return m.fail(errMigrating)
		case !c.State.BaseOp.IsVersioned() && m.v.Undelete && !m.watermark.Less(m.v.ID):
			return m.fail(errErased)
		case !c.State.BaseOp.IsVersioned():
			return m.add(now, &c)
		}
		return m.settledScan(now, Range{Only: m.v.ID}, func(now time.Duration, page Page) quorum.Out { return m.decide(now, &c, &page) })
	})
}

func (m *insertion) decide(now time.Duration, c *Current, page *Page) quorum.Out {
	id, held := m.v.ID, page.Live()
	if c.ID == id {
		held = &c.Version
	}
	m.contested = m.contested || m.belowBase && (id.Less(c.ID) || !page.Floor.IsZero())
	switch {
	case page.IsErased(id), c.Header.Replaces.Covers(id):
		return m.refuse(now)
	case held == nil && m.v.Record.Op == 0 && m.cfg.Plan.Locked && c.Header.Older && id.Less(c.ID):
		return m.resume(now)
	case held == nil:
		return m.add(now, c)
	case held.Missing:
		return m.storeNoncurrent(now, c, held.Entry.Version, m.v.Null && c.Header.NullID == id)
	case m.v.supersedes(held):
		return m.update(now, c, held)
	case c.ID.Less(id):
		return m.replace(now, c, held, m.again)
	case c.ID == id && !m.cfg.Plan.Locked && !m.contested:
		return m.present(now)
	}
	// An interrupted insertion may have stored the Keep fact on only a minority of the replicas. Object lock needs that
	// fact, and replicas need it to check a proposed floor.
	return m.store(now, record.Keep{ID: id, At: held.Entry.Version}.Record(m.id, m.name), m.present)
}

// supersedes reports whether v has later content than the held version. A delayed append to unversioned content
// changes only the nonce of Written.
func (v *Import) supersedes(held *Version) bool {
	old := held.Header.Written
	return old.Time < v.Written.Time || old.Time == v.Written.Time && old != v.Written && held.Entry.Size < v.Record.Size
}

// refuse ends an insertion whose ID an erasure covers.
func (m *insertion) refuse(now time.Duration) quorum.Out {
	return m.settle(now, func(time.Duration, Current) quorum.Out {
		m.changed = false
		return m.fail(errErased)
	})
}

// resume completes an insertion that stopped between a noncurrent record and its Keep fact, or reports that the record
// is needed. Uploading again is not an option: the new record would name different chunks, and object lock cannot
// protect a version for which replicas have accepted two different contents.
func (m *insertion) resume(now time.Duration) quorum.Out {
	const limit = 8 // The range holds only records of other attempts to insert this version.
	from := m.lowest(m.v.ID)
	request := func(t wire.Target) codec.Message {
		return &wire.Fetch{Target: t, ID: m.id, From: from, To: plus(from, recordSpread), Limit: limit}
	}
	return askAll(now, &m.operation, m.cfg.Level, request, func(now time.Duration, replies []*wire.FetchReply, needs int) quorum.Out {
		var found []record.Entry
		holders := map[record.Entry]int{}
		for _, r := range replies {
			for i := range r.Entries {
				if e := &r.Entries[i]; m.v.isHeldBy(e) {
					found = append(found, e.Entry)
					holders[e.Entry]++
				}
			}
		}
		i := slices.IndexFunc(found, func(e record.Entry) bool { return holders[e] >= needs })
		if i < 0 {
			return m.finish(now, false)
		}
		m.changed = true
		return m.store(now, record.Keep{ID: m.v.ID, At: found[i].Version}.Record(m.id, m.name), m.settled(m.again))
	})
}

// isHeldBy reports whether a record is a noncurrent record of v.
func (v *Import) isHeldBy(e *wire.FetchedEntry) bool {
	h, err := record.VersionHeaderOf(e.Meta)
	return e.Op == record.OpVersion && e.Size == v.Record.Size && err == nil && h.Imported && h.ID == v.ID && h.Written == v.Written
}

// askAll sends a request to every group. It waits for as many groups as the level argument requires, and briefly for
// the rest. It then calls the continuation with the responses and the operation's quorum size.
func askAll[R codec.Message](now time.Duration, o *operation, level foci.Level, request func(wire.Target) codec.Message, next func(time.Duration, []R, int) quorum.Out) quorum.Out {
	cfg := o.cfg
	cfg.Level = level
	b := quorum.NewBroadcast(cfg, request, func([]R, int) bool { return false })
	return o.Begin(now, b, func(now time.Duration) quorum.Out {
		replies, err := b.Result()
		if err != nil {
			return o.fail(err)
		}
		return next(now, replies, o.cfg.Level.Need(len(o.cfg.Plan.Groups)))
	})
}

// add stores a version that the object does not have. Every group must first report its floor. Checking the floors only
// after the store would not be enough. If that check failed, the caller would later find the version and consider it
// safe.
func (m *insertion) add(now time.Duration, c *Current) quorum.Out {
	if m.v.Degraded && m.mayBeBelowFloor() {
		return m.fail(ErrDegraded)
	}
	return m.checkFloors(now, foci.All, func(now time.Duration) quorum.Out {
		m.raiseLevel()
		return m.addChecked(now, c)
	})
}

func (m *insertion) addChecked(now time.Duration, c *Current) quorum.Out {
	store := func(now time.Duration, null bool) quorum.Out {
		if c.ID.Less(m.v.ID) {
			return m.storeCurrent(now, c, null)
		}
		return m.storeNoncurrent(now, c, m.v.ID, null)
	}
	other := c.Header.NullID
	if !m.v.Null || other.IsZero() || other == m.v.ID {
		return store(now, m.v.Null)
	}
	return m.settledScan(now, Range{Only: other}, func(now time.Duration, page Page) quorum.Out {
		return store(now, page.IsErased(other) && other != c.ID)
	})
}

// update replaces the content of a version that has been appended to since it was inserted.
func (m *insertion) update(now time.Duration, c *Current, held *Version) quorum.Out {
	switch {
	case m.cfg.Plan.Locked:
		return m.fail(errImmutable)
	case held.ID == c.ID:
		return m.storeCurrent(now, c, held.Header.Null)
	}
	return m.storeNoncurrent(now, c, held.Entry.Version, held.Header.Null)
}

func (m *insertion) storeCurrent(now time.Duration, c *Current, null bool) quorum.Out {
	v := &m.v
	if v.Record.Op == 0 {
		return m.finish(now, false)
	}
	change := paxos.Change{
		Record: v.Record, If: paxos.Condition{Revision: c.Revision, NoHistory: c.Revision.IsZero()},
		Edit: paxos.Edit{Kind: paxos.Insert, ID: v.ID, Written: v.Written, Null: null, Above: v.Written},
	}
	return m.propose(now, change, func(now time.Duration) quorum.Out {
		if m.cfg.Plan.Locked || m.contested || m.applied.ID != v.ID { // The next round stores the Keep fact.
			return m.again(now)
		}
		m.noteBase(m.applied.Prev) // A confirmation may have raised the base since it was read.
		return m.present(now)
	}, m.read)
}

// storeNoncurrent stores the version in a record above the given version.
func (m *insertion) storeNoncurrent(now time.Duration, c *Current, above foci.Version, null bool) quorum.Out {
	v := &m.v
	if v.Record.Op == 0 {
		return m.finish(now, false)
	}
	at := plus(m.lowest(above), 1+m.cfg.Nonce()/recordSpread)
	// The current record must be newer than the record that is about to be stored, and its header must account for the
	// version.
	if edit := (paxos.Edit{Above: at, Older: true}); !at.Less(c.State.Base) || !c.Header.Older || null && c.Header.NullID != v.ID {
		if null {
			edit.NullID = v.ID
		}
		return m.describeCurrent(now, c, c.Meta, edit, m.again, m.read)
	}
	m.cfg.AddSalt(&v.Record)
	m.offered = true
	return m.storeOlder(now, v.Record, at, foci.Version{}, &record.VersionHeader{ID: v.ID, Written: v.Written, Null: null}, m.settled(m.again))
}

// recordSpread is the number of record versions from which an insertion picks one at random.
const recordSpread = 1 << 32

// lowest returns the version above which the noncurrent record must lie. If a version has several records, the highest
// record wins. Later content must therefore get a higher record. The same applies to content that is stored again after
// its earlier records were destroyed. With object lock, the result does not depend on the watermark, so that
// [insertion.resume] finds the record.
func (m *insertion) lowest(above foci.Version) foci.Version {
	if above = foci.Later(above, m.v.Written); m.cfg.Plan.Locked {
		return above
	}
	return foci.Later(above, m.watermark)
}

// plus returns the version that is n steps above v.
func plus(v foci.Version, n uint64) foci.Version {
	if v.Nonce += n; v.Nonce < n {
		v.Time++
	}
	return v
}
