package feed

import (
	"math"

	"github.com/zeebo/xxh3"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/core/versionset"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// Log describes a backend's log at one moment.
type Log struct {
	Birth foci.Birth
	End   wire.LogPosition // End is the position after the last visible record.
	// Intact is a log position after which compaction has removed nothing.
	Intact wire.LogPosition
}

// Page builds the response to a [wire.Changes]. Call [NewPage], pass the log's records from [Page.From] on, in order, and
// call [Page.Reply]. Start again if compaction removes a part of those records meanwhile.
type Page struct {
	log   Log
	from  wire.LogCursor
	reply wire.ChangesReply
}

// NewPage starts a page.
func NewPage(from wire.LogCursor, log Log) *Page {
	p := &Page{log: log, from: from}
	switch {
	case from.Next == wire.LogEnd:
		p.from = wire.LogCursor{Next: log.End, Base: log.End}
	case from != (wire.LogCursor{}) && (from.Birth != log.Birth || from.Next > log.End) && !mutant.On(mutant.CursorOfLostDisk):
		p.from, p.reply.Lost = wire.LogCursor{}, true
	}
	return p
}

// From returns the position at which the page begins.
func (p *Page) From() wire.LogPosition { return p.from.Next }

// hasHole reports whether compaction may have removed unread records.
func (p *Page) hasHole() bool { return p.from.Base < p.from.Next || p.from.Next < p.log.Intact }

// WantsCopy reports whether the page must list a record that compaction has copied. The argument is the log position at
// which the record first arrived.
func (p *Page) WantsCopy(arrival wire.LogPosition) bool {
	return p.hasHole() && arrival >= p.from.Base && !mutant.On(mutant.CopiesUnreported)
}

// Destroyed notes that the backend has destroyed tombstones, the newest of which first arrived at the given log
// position.
func (p *Page) Destroyed(arrival wire.LogPosition) {
	p.reply.Lost = p.reply.Lost || p.hasHole() && arrival >= p.from.Base && !mutant.On(mutant.DestructionUnreported)
}

// Damaged notes that a part of the log is unreadable.
func (p *Page) Damaged() { p.reply.Lost = true }

// IsFull reports whether the page has no room for another record.
func (p *Page) IsFull() bool { return len(p.reply.Records) == wire.MaxChanges }

// Add adds a record of the bucket, unless the record changes nothing by itself. The record needs no payload, and its metadata
// may be cut off as by [record.Standing].
//
// For a Keep fact, the kept argument is the record that the fact names, or nil if the replica lacks that record.
func (p *Page) Add(r, kept *record.Record) {
	c := wire.Changed{Key: r.Name.Key, Kind: wire.ChangePut, Record: r.Version, At: r.Version, Size: r.Size, Fact: r.Op.IsFact()}
	hasRevision := r.Op.IsBallot()
	switch {
	case r.Op == record.OpChunk:
		return
	case r.Op == record.OpErase:
		e, _ := record.ErasureOf(r.Meta) // A stored record is valid.
		c.Kind, c.At, c.ID, c.AndOlder = wire.ChangeVersionDelete, e.ID.Next(), e.ID, e.AndOlder
	case r.Op == record.OpKeep:
		if !p.describeKeep(&c, r, kept) {
			return
		}
	case r.Op.IsVersioned():
		h, _ := record.VersionHeaderOf(r.Meta)
		if h.Imported { // Only the Keep fact makes such a record a version.
			return
		}
		p.dropFloor(r, &h)
		describeVersion(&c, r, &h)
		// An expiry stores the current version again, and keeps its revision. If the feed reported that revision, the record
		// would look like the write that created the version.
		if h.IsExpiry() {
			hasRevision = false
		}
	case r.Op.IsTombstone():
		c.Kind = wire.ChangeRemove
	}
	if hasRevision {
		c.At, _ = record.RevisionOf(r.Version, r.Meta)
	}
	p.reply.Records = append(p.reply.Records, c)
}

// AddLock adds a lock record that belongs to the version id of the object with the given key.
func (p *Page) AddLock(r *record.Record, key string, id foci.Version) {
	p.reply.Records = append(p.reply.Records, wire.Changed{Key: r.Name.Key, Subject: key, Kind: wire.ChangeLock, Record: r.Version, At: r.Version, ID: id})
}

func describeVersion(c *wire.Changed, r *record.Record, h *record.VersionHeader) {
	switch c.ID, c.Null, c.Size = h.ID, h.Null, r.Size; {
	case !r.Op.HoldsVersion():
		c.Kind = wire.ChangeRemove
	case !h.PrevID.Less(h.ID):
		c.Kind = wire.ChangeVersionUpdate
	case r.Op == record.OpMarker:
		c.Kind = wire.ChangeDeleteMarker
	}
}

// describeKeep describes a Keep fact, and reports whether the fact may add or change a version. Most facts only name a
// record that was once current, and the feed reports that record directly.
func (p *Page) describeKeep(c *wire.Changed, r, kept *record.Record) bool {
	k, _ := record.KeepOf(r.Meta)
	if c.At, c.ID = k.At, k.ID; kept == nil {
		return true
	}
	h, _ := record.VersionHeaderOf(kept.Meta)
	describeVersion(c, kept, &h)
	// After a hole, compaction may have removed the record that added the version before the follower read it. The
	// metadata update must then be reported as if it added the version.
	if l, _ := record.LineageOf(kept.Meta); h.Imported && !l.Blind.IsZero() && !p.hasHole() {
		c.Kind = wire.ChangeVersionUpdate
	}
	return h.Imported && !mutant.On(mutant.ImportsUnreported)
}

// dropFloor removes the page's last entry if that entry is an Erasure that is only a side effect of r. The ID of such
// an Erasure belongs to no version. The Erasure comes with an object's first version, and with the tombstone that
// follows its last version.
func (p *Page) dropFloor(r *record.Record, h *record.VersionHeader) {
	all := p.reply.Records
	isFloor := h.PrevID.IsZero() || !r.Op.HoldsVersion() && h.Erased.ID == h.Prev && h.Prev != h.PrevID
	if len(all) == 0 || !isFloor || !h.Erased.AndOlder {
		return
	}
	if last := &all[len(all)-1]; last.Key == r.Name.Key && last.AndOlder && last.ID == h.Erased.ID {
		p.reply.Records = all[:len(all)-1]
	}
}

// Reply returns the response for a page that ends at the position next. The caller sets Epoch and Watermarks.
func (p *Page) Reply(next wire.LogPosition) *wire.ChangesReply {
	p.reply.Cursor = wire.LogCursor{Birth: p.log.Birth, Next: next, Base: next}
	if p.reply.Drained = next >= p.log.End; !p.reply.Drained && p.hasHole() && !mutant.On(mutant.HoleForgotten) {
		p.reply.Cursor.Base = p.from.Base
	}
	return &p.reply
}

// WatermarkSum returns the contribution of a token range to [wire.ChangesReply.Watermarks]. The parts of a range
// add up to the range's own sum, so a group's total does not depend on how its backends divide the ring.
func WatermarkSum(r wire.TokenRange, v foci.Version) uint64 {
	if v.IsZero() {
		return 0
	}
	b := v.Bytes()
	sum := -xxh3.HashSeed(b[:], r.First)
	if r.Last < math.MaxUint64 { // This term cancels the first term of the next range.
		sum += xxh3.HashSeed(b[:], r.Last+1)
	}
	return sum
}

// Replica is a replica's log of one object.
type Replica interface {
	// State returns the replica state, with the watermark.
	State() record.ReplicaState
	// Presence returns Settled or Present if the log has the record with version v, and Absent otherwise.
	Presence(v foci.Version) (wire.Presence, error)
	// Floor and Row describe the version set, as in [versionset.View].
	Floor() foci.Version
	Row(id foci.Version) (versionset.Row, error)
}

// Locate returns a replica's response about one record of a [wire.Locate].
func Locate(c *wire.Changed, r Replica) (wire.Presence, error) {
	found, err := r.Presence(c.Record)
	state := r.State()
	switch replaced := c.Record.Less(state.Base); {
	case err != nil || found == wire.Settled:
		return found, err
	case c.Fact && found == wire.Absent:
		row, err := r.Row(c.ID)
		erased := !r.Floor().Less(c.ID) || row.Erased && !c.AndOlder
		if err != nil || erased || c.Kind != wire.ChangeVersionDelete && c.At.Less(row.At) {
			return wire.Present, err
		}
	case replaced && !c.Fact && (c.ID.IsZero() || c.Kind == wire.ChangeLock):
		// If an unversioned record was replaced, it is enough to report the base. Each version needs a report of its
		// own.
		base, err := r.Presence(state.Base)
		return max(base, wire.Present), err
	case replaced || found == wire.Present:
		return wire.Present, nil
	}
	if !state.Watermark.Version.Less(c.Record) {
		return wire.Covered, nil
	}
	return wire.Absent, nil
}
