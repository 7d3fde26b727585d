package chunkgc

import (
	"math"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/protocol/feature"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/store"
)

// errRestoring is the error that Answer returns while a head record that references an old upload is being
// stored.
var errRestoring = &foci.Error{Kind: foci.Busy, Msg: "an earlier version of an object is being restored", RetryAfter: 100 * time.Millisecond}

// Answer reports which of the uploads in m are old and unreferenced on backend b, under layout l. With
// m.Refuse it first raises the watermarks, so that no later write can reference these uploads.
//
// It fails with Busy, Conflict, or with the errors of [store.Garbage.ReferencesUpload] and
// [store.Backend.RaiseWatermark].
func (c *Collector) Answer(l *layout.Snapshot, b *store.Backend, m *wire.Uploads) (*wire.Verdicts, error) {
	reply := &wire.Verdicts{Epoch: m.Epoch, Yes: make([]bool, len(m.Uploads))}
	begun, quiet := c.commits.quiet()
	if !quiet {
		return nil, errRestoring
	}
	now := c.cfg.Now() // read once, so the watermark covers every upload reported below
	if m.Refuse {
		if l.Allows(feature.ObjectModel) { // the collector's layout is outdated, and it would free chunks that copies share
			return nil, errMoving
		}
		if err := c.raise(l, b, m, now); err != nil {
			return nil, err
		}
	}
	live, err := b.Garbage().LiveUploads(m.Uploads)
	if err != nil {
		return nil, err
	}
	for i := range m.Uploads {
		u := &m.Uploads[i]
		if live[i] || c.isRecent(u.Version, now) {
			continue
		}
		referenced, err := b.Garbage().ReferencesUpload(u.Object, u.Upload)
		if err != nil && foci.KindOf(err) != foci.Corrupt { // an unreadable record may reference the upload
			return nil, err
		}
		reply.Yes[i] = err == nil && !referenced
	}
	// A head stored during the loop may have relied on a record that has since been dropped.
	if now, _ := c.commits.quiet(); now != begun {
		return nil, errRestoring
	}
	return reply, nil
}

// isRecent reports whether an upload is recent enough that it can still be completed.
func (c *Collector) isRecent(chunks foci.Version, now int64) bool {
	return c.cfg.Age < 0 || chunks.Time+int64(c.cfg.Age) >= now
}

// raise raises the watermark of each token range that b owns. The new watermark is the latest expiry
// time among the range's expired uploads in m.
func (c *Collector) raise(l *layout.Snapshot, b *store.Backend, m *wire.Uploads, now int64) error {
	for _, a := range l.Ring.Owned(ring.Member{Group: m.Group, Backend: m.Backend}) {
		var to foci.Version
		for i := range m.Uploads {
			u := &m.Uploads[i]
			p := u.Object.Prefix()
			v := foci.Version{Time: u.Version.Time + int64(c.cfg.Age), Nonce: math.MaxUint64}
			if a.First <= p && p <= a.Last && !c.isRecent(u.Version, now) && to.Less(v) {
				to = v
			}
		}
		if !to.IsZero() {
			if err := b.RaiseWatermark(a.First, a.Last, to); err != nil {
				return err
			}
		}
	}
	return nil
}

// admitByAge is the admission of a cluster that has no reference records yet. It rejects a head that
// makes the first reference to an upload whose chunks may have been freed. Before this replica reports
// an upload as unreferenced, it raises the watermark to the upload's expiry time. The store rejects heads
// below the watermark, and admitByAge rejects heads above the watermark. A head that restores an earlier
// version is accepted, because the replica already references its upload.
//
// Unless admitByAge fails, the caller must call the returned function when the write has succeeded or
// failed. It fails with Gone, or with the errors of [store.Garbage.ReferencesUpload].
func (c *Collector) admitByAge(b *store.Backend, r *record.Record, head record.Head) (end func(), err error) {
	var old record.Head
	for i := range head {
		if c.isOld(r, &head[i]) {
			old = append(old, head[i])
		}
	}
	if len(old) == 0 {
		return func() {}, nil
	}
	c.commits.begin() // Answer returns Busy until commits.end is called
	if err := c.checkReferences(b, r.ID, old); err != nil {
		c.commits.end()
		return nil, err
	}
	return c.commits.end, nil
}

// checkReferences returns an error unless each upload is either referenced by this replica or cannot have
// been reported as unreferenced. The second case matters when a key's version is far ahead of the
// clocks, which makes a new upload look old.
func (c *Collector) checkReferences(b *store.Backend, id foci.ID, old record.Head) error {
	watermark := b.Watermark(id).Version
	for i := range old {
		age := c.cfg.Host.AgeOf(old[i].Version.Time)
		if watermark.Time < old[i].Version.Time+int64(age) {
			continue
		}
		referenced, err := b.Garbage().ReferencesUpload(id, old[i].Upload)
		if err != nil {
			return err
		}
		if !referenced {
			return lateError(age)
		}
	}
	return nil
}

// isOld reports whether a head is so much newer than an upload that the upload may have been freed by age.
func (c *Collector) isOld(r *record.Record, m *record.Manifest) bool {
	age := c.cfg.Host.AgeOf(m.Version.Time)
	return age >= 0 && r.Version.Time-m.Version.Time > int64(age)
}

func lateError(age time.Duration) error {
	return &foci.Error{
		Kind: foci.Gone, Msg: "the upload began more than " + age.String() + " before it was completed, so its chunks may have been garbage-collected", Fix: "upload the object again",
	}
}
