package objectlock

import (
	"bytes"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// Admission describes a record that a replica is about to store.
type Admission struct {
	Store      *wire.Store // Store holds a complete record that has passed [record.Record.Check].
	Setting    record.BucketLock
	Statements []Statement // Statements lists the record's statements that are new to the replica.
	Admin      bool        // Admin reports whether the sender has the admin right.
	Maximum    Maximum     // Maximum limits the retention of a new version, unless the sender has the admin right.
	// NullID is the ID of the null version according to the replica's newest version header, or zero.
	NullID foci.Version
	Keys   Keys
}

// Honest clients can cause these refusals by racing with other clients. The kind Outbid makes such a client read the
// object again.
var (
	errNotHeld     = foci.Errorf(foci.Outbid, "the bucket has object lock, and no replica holds the record that the repair copies")
	errUnversioned = foci.Errorf(foci.Outbid, "the bucket has object lock, so a write must add a version")
	errHeader      = foci.Errorf(foci.Outbid, "the bucket has object lock, so a version header must account for all older versions")
)

var errOtherContent = lockedError("the bucket has object lock, and already holds other content for this record", "write a new version instead")

// NewAdmit returns a machine that succeeds if a replica may store a record. It takes these steps:
//
//  1. Compare the record with the record of the same version on the other replicas. Refuse it if they
//     differ. If they are equal, the record cannot do any new harm. A repair is refused unless a
//     replica holds an equal record.
//  2. For a chunk, check that it replaces no content that is in use.
//  3. Validate each statement of the record. For an erasure, release the version.
//  4. For a new version, create its lock record. For a version that is stored again, compare the fingerprint.
//
// The machine fails with Denied and the cause [foci.ErrLocked], with Outbid if the sender should read the
// object again, with Busy, or with the errors of a read and a compare-and-set. OutcomeUnknown means that the machine may
// have released a version.
func NewAdmit(cfg quorum.Config, a Admission) *Machine {
	r := &a.Store.Record
	m := newMachine(cfg, r.Name)
	m.keys = a.Keys
	accept := func(time.Duration) quorum.Out { return m.End() }
	m.start = func(now time.Duration) quorum.Out {
		return m.compare(now, a.Store, func(now time.Duration, found *comparison) quorum.Out {
			switch {
			case found.same && (a.Store.Repair || !r.Op.IsVersioned()), a.Store.Repair && mutant.On(mutant.RepairTrusted):
				return accept(now)
			case a.Store.Repair:
				return m.Fail(errNotHeld)
			case r.Op == record.OpChunk:
				return m.admitChunk(now, r, found, accept)
			case r.Op.IsFact():
				return m.validate(now, &a, a.Statements, accept)
			case !r.Op.IsVersioned():
				return m.Fail(errUnversioned)
			}
			return m.admitVersioned(now, &a, accept)
		})
	}
	return m
}

// comparison describes the records that the replicas already hold under a new record's ID.
type comparison struct {
	same  bool       // same reports that a replica holds exactly this record.
	other *foci.Name // other is the object name that is stored in a chunk with the same ID and another version, or nil.
}

// compare fails if a replica holds other content under the record's version. Otherwise a replica that has missed the
// genuine record would accept a forged record with the same version, and would serve it to readers.
func (m *Machine) compare(now time.Duration, s *wire.Store, next stepWith[*comparison]) quorum.Out {
	r := &s.Record
	fetch := wire.Fetch{ID: r.ID, From: r.Version, To: r.Version, Limit: 1}
	if r.Op == record.OpChunk {
		fetch = wire.Fetch{ID: r.ID, Limit: 2} // the content, and the empty record that frees it
	}
	has := func(reply *wire.FetchReply) bool {
		return slices.ContainsFunc(reply.Entries, func(e wire.FetchedEntry) bool { return e.Version == r.Version })
	}
	enough := func(replies []*wire.FetchReply, needs int) bool {
		return len(replies) >= needs && (!s.Repair || slices.ContainsFunc(replies, has))
	}
	return m.fetchFromAll(now, fetch, enough, func(now time.Duration, replies []*wire.FetchReply) quorum.Out {
		found := new(comparison)
		for _, reply := range replies {
			for i := range reply.Entries {
				if e := &reply.Entries[i]; e.Version != r.Version {
					found.other = &reply.Name
				} else if e.Op != r.Op || e.Hash != r.Hash {
					return m.Fail(errOtherContent)
				}
			}
		}
		if !slices.ContainsFunc(replies, has) {
			return next(now, found)
		}
		return m.fetch(now, r.ID, r.Version, nil, func(now time.Duration, held *record.Record) quorum.Out {
			if found.same = isSame(held, r); !found.same {
				return m.Fail(errOtherContent)
			}
			return next(now, found)
		}, func(now time.Duration) quorum.Out { return next(now, found) })
	})
}

// isSame compares two records byte by byte, because a client can construct collisions of their hashes.
func isSame(a, b *record.Record) bool {
	return a.Op == b.Op && a.Manifest == b.Manifest && a.Size == b.Size && a.Name == b.Name &&
		(!a.HoldsContent() || a.Encryption.IsCustomer() == b.Encryption.IsCustomer()) && bytes.Equal(a.Meta, b.Meta) && bytes.Equal(a.Payload, b.Payload)
}

// fetchFromAll sends a fetch to all groups, and passes on the responses of at least a quorum.
func (m *Machine) fetchFromAll(now time.Duration, f wire.Fetch, enough func([]*wire.FetchReply, int) bool, next stepWith[[]*wire.FetchReply]) quorum.Out {
	b := quorum.NewBroadcast(m.Config, func(t wire.Target) codec.Message {
		q := f
		q.Target = t
		return &q
	}, enough)
	return m.Begin(now, b, func(now time.Duration) quorum.Out {
		replies, err := b.Result()
		if err != nil {
			return m.Fail(err)
		}
		return next(now, replies)
	})
}
