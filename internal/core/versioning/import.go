package versioning

import (
	"encoding/binary"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/paxos"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/protocol/record"
)

// Import is a version that was stored outside the object's log: by another store, or by the S3 gateway of release 0.3.0.
type Import struct {
	Record  record.Record // a sealed put with the content and metadata, or a remove for a delete marker
	ID      foci.Version
	Written foci.Version
	Null    bool
	// Undelete applies to an insertion into an object without records. It refuses an ID at or below the watermark,
	// because a floor that covered the ID may have been destroyed.
	Undelete bool
	// Degraded reports that some group is down. An insertion that needs every group then fails at once, with [ErrDegraded].
	Degraded bool
}

// recordVersion returns the version of the record that holds v as a noncurrent version. It depends on
// the record's hash, because two importers of large content upload different chunks, and different
// records must not share a version.
func (v *Import) recordVersion() foci.Version {
	at := v.ID
	if at.Nonce += uint64(binary.LittleEndian.Uint32(v.Record.Hash[:])); at.Less(v.ID) {
		at.Time++
	}
	return at
}

// NewImport returns a machine that adds a version with a given ID to an object. The bucket must be migrating. Import
// the versions of an object newest first: if the object has no current version, the imported version becomes current.
//
// Importing is idempotent. The result reports whether the object now uses the given record. It is
// false if the object has or had a version with that ID, or has another null version.
func NewImport(cfg quorum.Config, n foci.Name, v Import) *Machine[bool] {
	cfg.AddSalt(&v.Record) // before the record's version is derived from its hash
	m := newMachine[bool](cfg, n)
	skipped := func(now time.Duration) quorum.Out { return m.finish(now, m.offered) }
	imported := func(now time.Duration) quorum.Out { return m.finish(now, true) }
	m.start = func(now time.Duration) quorum.Out {
		return m.versioned(now, v.ID, func(now time.Duration, c Current) quorum.Out {
			switch {
			case c.ID == v.ID:
				return skipped(now)
			case v.Null && !c.Header.NullID.IsZero() && c.Header.NullID != v.ID:
				return m.finish(now, false)
			}
			return m.scan(now, Range{Only: v.ID}, func(now time.Duration, page Page) quorum.Out {
				switch live := page.Live(); {
				case page.IsErased(v.ID):
					return skipped(now)
				case !m.cfg.Plan.Migrating:
					return m.fail(foci.Errorf(foci.Invalid, "the bucket's versions are not being migrated"))
				case live != nil && !live.Missing: // an interrupted import may have stored the Keep fact on only a minority of the replicas
					return m.store(now, record.Keep{ID: v.ID, At: live.Entry.Version}.Record(m.id, n), m.settled(skipped))
				}
				return m.add(now, &c, &v, imported, m.start)
			})
		})
	}
	return m
}

// add stores a version that the object does not have.
func (o *operation) add(now time.Duration, c *Current, v *Import, next, again step) quorum.Out {
	at := v.recordVersion()
	edit := paxos.Edit{Above: at}
	switch {
	case c.ID.IsZero():
		edit.Kind, edit.ID, edit.Written, edit.Null = paxos.Reinstate, v.ID, v.Written, v.Null
		return o.propose(now, paxos.Change{Record: v.Record, If: paxos.Condition{NoVersion: true}, Edit: edit}, next, again)
	case !at.Less(c.State.Base), !c.Header.Older, v.Null && c.Header.NullID.IsZero():
		// The current version must lie above the imported version, and its header must record that older versions exist.
		if v.Null {
			edit.NullID = v.ID
		}
		described := func(now time.Duration) quorum.Out { return o.restart(now, again) }
		return o.describeCurrent(now, c, c.Meta, edit, described, again)
	}
	return o.storeOlder(now, v.Record, at, foci.Version{}, &record.VersionHeader{ID: v.ID, Written: v.Written, Null: v.Null}, o.settled(next))
}

// settled returns a step that first settles the object, which means that it replaces an erased current version. A
// concurrent deleter may have missed the imported version, and left the object without a current version.
func (o *operation) settled(next step) step {
	return func(now time.Duration) quorum.Out {
		return o.settle(now, func(now time.Duration, _ Current) quorum.Out { return next(now) })
	}
}

// NewConvert returns a machine that turns an object's unversioned content into a version. While the
// bucket is migrating, the version gets the ID in the content's metadata, which the caller passes as
// id. The result is the current version.
func NewConvert(cfg quorum.Config, n foci.Name, id foci.Version) *Machine[Current] {
	m := newMachine[Current](cfg, n)
	m.start = func(now time.Duration) quorum.Out { return m.versioned(now, id, m.finish) }
	return m
}
