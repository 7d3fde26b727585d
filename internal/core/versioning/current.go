package versioning

import (
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/paxos"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// Version describes one version of an object.
type Version struct {
	ID     foci.Version
	Erased bool // if Erased is set, the fields below are zero
	// Missing reports that no group has the version's record. Only Entry.Version is then set.
	Missing bool
	Entry   record.Entry // the record that holds the version
	Header  record.VersionHeader
	Meta    []byte // the content's metadata
	Writer  record.WriterTag

	rawMeta []byte // the record's complete metadata
}

// describe fills in v from its record.
func (v *Version) describe(e record.Entry, meta []byte) (err error) {
	if !e.Op.IsVersioned() {
		return foci.Errorf(foci.Protocol, "record %v is a %v, not a version", e.Version, e.Op)
	}
	v.Entry, v.rawMeta = e, meta
	v.Meta, v.Writer = record.CutWriter(record.TaggedMeta(e.Op, meta))
	v.Header, err = record.VersionHeaderOf(meta)
	return err
}

// MayBeAppend reports whether v is a null version whose ID may also identify an append. Unversioned
// content takes its ID from its last transaction. The record that converted the content says whether
// the content had appends, but later records of the same version omit that fact.
func (v *Version) MayBeAppend() bool {
	if !v.Header.Null || v.Entry.Op == record.OpMarker || v.Entry.Version == v.ID {
		return false
	}
	l, err := record.LineageOf(v.rawMeta)
	return err != nil || l.Of.Newest != v.ID || l.Of.Several
}

// Current is the state of an object as a quorum holds it.
type Current struct {
	State record.ReplicaState
	// Version is the current version. It is zero unless the base is versioned, and its ID is zero
	// if all versions have been deleted.
	Version
	// Revision identifies the base in a [paxos.Condition].
	Revision foci.Version
}

// Hides reports whether a listing that began with c must omit a row of the version set. Such a row is the current
// version itself, the null version that the current version replaced, or a version that was written after c was read.
func (c *Current) Hides(id foci.Version) bool {
	return id == c.ID || c.Header.Replaces.Covers(id) || c.State.Base.Less(id)
}

// IsNoncurrent reports whether a row of the version set is a noncurrent version in a listing that
// began with c.
func (c *Current) IsNoncurrent(v *Version) bool {
	return !v.Erased && !c.Hides(v.ID)
}

// NewCurrent returns a machine that reads the current version of an object, which may be a delete
// marker. Afterwards a quorum has the facts about all earlier versions.
func NewCurrent(cfg quorum.Config, n foci.Name) *Machine[Current] {
	m := newMachine[Current](cfg, n)
	m.start = func(now time.Duration) quorum.Out { return m.current(now, m.finish) }
	return m
}

// current reads the object with read repair.
func (o *operation) current(now time.Duration, next stepWith[Current]) quorum.Out {
	r := quorum.NewStat(o.cfg, o.id)
	return o.Begin(now, r, func(now time.Duration) quorum.Out {
		found, err := r.Result()
		c := Current{State: found.ReplicaState}
		resolved := func(now time.Duration, e record.Entry, meta []byte) quorum.Out {
			if err = c.describe(e, meta); err == nil {
				c.ID = c.Header.ID
				c.Revision, err = record.RevisionOf(e.Version, meta)
			}
			if err != nil {
				return o.fail(err)
			}
			return next(now, c)
		}
		switch {
		case err != nil:
			return o.fail(err)
		case !c.State.BaseOp.IsVersioned():
			return next(now, c)
		case found.Inline || found.Stat:
			return resolved(now, found.Entry, found.Meta)
		}
		return o.fetchEntry(now, c.State.Base, nil, resolved, func(now time.Duration) quorum.Out {
			return o.restart(now, func(now time.Duration) quorum.Out { return o.current(now, next) })
		})
	})
}

// fetchEntry fetches the entry and metadata of one record from any group, or calls the continuation named "gone" if no
// group has the record. The wanted argument is passed to [quorum.Any.Only], and may be nil.
func (o *operation) fetchEntry(now time.Duration, at foci.Version, wanted func(*wire.FetchedEntry) bool, next func(time.Duration, record.Entry, []byte) quorum.Out, gone step) quorum.Out {
	y := quorum.NewAny(o.cfg, wire.Fetch{ID: o.id, From: at, To: at, Limit: 1}).Only(wanted)
	return o.Begin(now, y, func(now time.Duration) quorum.Out {
		switch m, _, err := y.Result(); {
		case err == nil:
			return next(now, m.Entries[0].Entry, m.Entries[0].Meta)
		case foci.KindOf(err) == foci.NotFound:
			return gone(now)
		default:
			return o.fail(err)
		}
	})
}

// versioned is like current, but first turns unversioned content into a version. The conversion
// uses a ballot above the given version.
func (o *operation) versioned(now time.Duration, above foci.Version, next stepWith[Current]) quorum.Out {
	return o.current(now, func(now time.Duration, c Current) quorum.Out {
		if c.State.BaseOp.IsVersioned() || !c.State.Exists() {
			return next(now, c)
		}
		again := func(now time.Duration) quorum.Out { return o.versioned(now, above, next) }
		converted := func(now time.Duration) quorum.Out { return o.restart(now, again) }
		return o.propose(now, paxos.Change{Edit: paxos.Edit{Kind: paxos.Convert, Above: above}}, converted, again)
	})
}
