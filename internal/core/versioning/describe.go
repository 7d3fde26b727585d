package versioning

import (
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/paxos"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/protocol/record"
)

// NewDescribe returns a machine that changes the metadata of one version. The version keeps its ID,
// its content and its place among the other versions. The change function maps the old metadata to
// the new. It may be called several times, and must be quick.
//
// The result is the version before the change. The machine fails with NotFound if there is no such version, and with
// Invalid if the version is a delete marker. If several clients change a noncurrent version concurrently, one change
// overwrites the other changes.
func NewDescribe(cfg quorum.Config, n foci.Name, s Selector, change func(meta []byte) ([]byte, error)) *Machine[Version] {
	m := newMachine[Version](cfg, n)
	m.start = func(now time.Duration) quorum.Out {
		return m.versioned(now, foci.Version{}, func(now time.Duration, c Current) quorum.Out {
			return m.find(now, &c, s.in(&c), func(now time.Duration, v *Version) quorum.Out {
				if v == nil {
					return m.fail(errNoVersion)
				}
				if v.Entry.Op == record.OpMarker {
					return m.fail(foci.Errorf(foci.Invalid, "version %v is a delete marker, which has no metadata", v.ID))
				}
				meta, err := change(v.Meta)
				if err != nil {
					return m.fail(err)
				}
				done := func(now time.Duration) quorum.Out { return m.finish(now, *v) }
				if v.ID == c.ID {
					return m.describeCurrent(now, &c, meta, paxos.Edit{}, done, m.start)
				}
				return m.describeOlder(now, v, meta, done, m.start)
			})
		})
	}
	return m
}

// describeCurrent stores the current version again with other metadata.
func (o *operation) describeCurrent(now time.Duration, c *Current, meta []byte, e paxos.Edit, next, again step) quorum.Out {
	e.Kind = paxos.Describe
	rec := record.Record{Entry: record.Entry{Op: record.OpPut}, Meta: meta}
	return o.propose(now, paxos.Change{Record: rec, If: paxos.Condition{Revision: c.Revision}, Edit: e}, next, again)
}

// describeOlder stores a noncurrent version again with other metadata, in a record whose version is just above that of
// the present record. If the version becomes current in the meantime, its new base may have the old metadata, so the
// change then starts again.
func (o *operation) describeOlder(now time.Duration, v *Version, meta []byte, next, again step) quorum.Out {
	at := v.Entry.Version
	// The increment exceeds recordSpread, so that a slower insertion of the same version cannot undo the change.
	if at.Nonce += recordSpread + 1 + o.cfg.Nonce()>>32; at.Less(v.Entry.Version) {
		return o.fail(foci.Errorf(foci.TooLarge, "the metadata of version %v was changed too often", v.ID))
	}
	return o.content(now, v, func(now time.Duration, rec record.Record) quorum.Out {
		rec = plain(rec)
		rec.Name, rec.Meta = o.name, v.Writer.After(meta)
		o.cfg.AddSalt(&rec) // storeOlder computes the hash
		return o.storeOlder(now, rec, at, v.Entry.Version, &v.Header, func(now time.Duration) quorum.Out {
			return o.settle(now, func(now time.Duration, c Current) quorum.Out {
				if c.ID == v.ID || !c.State.BaseOp.IsVersioned() {
					return o.restart(now, again)
				}
				return o.scan(now, Range{Only: v.ID}, func(now time.Duration, page Page) quorum.Out {
					if kept := page.Live(); kept != nil && kept.Entry.Version.Time > at.Time {
						return o.restart(now, again) // the version was current for a moment
					}
					return next(now)
				})
			})
		})
	}, again)
}

// storeOlder stores a put or remove as the noncurrent version that h identifies, in a record that gets the version in
// the argument named "at". The record reaches a quorum before its fact is sent, because the fact makes replicas drop
// the version's earlier record. If only the metadata changes, the argument named "described" is that earlier record.
func (o *operation) storeOlder(now time.Duration, rec record.Record, at, described foci.Version, h *record.VersionHeader, next step) quorum.Out {
	header := record.VersionHeader{ID: h.ID, Written: h.Written, Null: h.Null, Older: true, Imported: true}
	lineage := record.Lineage{Blind: described}
	prefix := header.Append(lineage.Append(nil))
	if limit := foci.MaxMetaLen - len(prefix); len(rec.Meta) > limit {
		return o.fail(foci.Errorf(foci.TooLarge, "the metadata has %d bytes, the limit for a version is %d", len(rec.Meta), limit))
	}
	if rec.Op == record.OpRemove {
		rec.Op = record.OpMarker
	} else {
		rec.Op = record.OpVersion
	}
	rec.ID, rec.Name, rec.Version, rec.Meta = o.id, o.name, at, append(prefix, rec.Meta...)
	rec.Seal()
	return o.store(now, rec, func(now time.Duration) quorum.Out {
		o.changed = true
		return o.store(now, record.Keep{ID: h.ID, At: at}.Record(o.id, o.name), next)
	})
}
