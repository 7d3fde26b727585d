package chunkgc

import (
	"math"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/store"
)

// busy is the answer while heads are stored that name old uploads.
var busy = &foci.Error{Kind: foci.Busy, Msg: "an earlier version of an object is being restored", RetryAfter: 100 * time.Millisecond}

// Answer answers a collector about uploads of objects that b owns by l.
//
// Kinds of errors: those of [store.Backend.Names] and [store.Backend.RaiseWatermark]; Busy.
func (c *Collector) Answer(l *layout.Snapshot, b *store.Backend, m *wire.Uploads) (*wire.Verdicts, error) {
	reply := &wire.Verdicts{Epoch: m.Epoch, Yes: make([]bool, len(m.Uploads))}
	begun, quiet := c.commits.quiet()
	if !quiet {
		return nil, busy
	}
	now := c.cfg.Now() // one time for all: what is denied below is below the watermark
	if m.Refuse {
		if err := c.raise(l, b, m, now); err != nil {
			return nil, err
		}
	}
	for i := range m.Uploads {
		u := &m.Uploads[i]
		if c.young(u.Version, now) {
			continue
		}
		named, err := b.Names(u.Object, u.Upload)
		if err != nil && foci.KindOf(err) != foci.Corrupt { // what cannot be read may name it
			return nil, err
		}
		reply.Yes[i] = err == nil && !named
	}
	// A head that is stored meanwhile may have relied on a record that is gone by now.
	if now, _ := c.commits.quiet(); now != begun {
		return nil, busy
	}
	return reply, nil
}

// young reports whether an object may still name an upload for the first time.
func (c *Collector) young(chunks foci.Version, now int64) bool {
	return c.cfg.Age < 0 || chunks.Time+int64(c.cfg.Age) >= now
}

// raise raises the watermarks of the objects to what the uploads' age allows.
func (c *Collector) raise(l *layout.Snapshot, b *store.Backend, m *wire.Uploads, now int64) error {
	for _, a := range l.Ring.Owned(ring.Member{Group: m.Group, Backend: m.Backend}) {
		var to foci.Version
		for i := range m.Uploads {
			u := &m.Uploads[i]
			p := u.Object.Prefix()
			v := foci.Version{Time: u.Version.Time + int64(c.cfg.Age), Nonce: math.MaxUint64}
			if a.First <= p && p <= a.Last && !c.young(u.Version, now) && to.Less(v) {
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

// Admit refuses a head that names an upload for the first time when its chunks may be freed.
// Before this replica denies an upload, it raises the watermark by the upload's age: so the
// store refuses what is below, and Admit what is above. A head that restores an earlier
// version names what the replica has. The caller calls end once the head is stored, or is not.
//
// Kinds of errors: Gone; those of [store.Backend.Names].
func (c *Collector) Admit(b *store.Backend, s *wire.Store) (end func(), err error) {
	r := &s.Record
	if !r.Manifest || s.Repair {
		return func() {}, nil
	}
	head, err := record.DecodeHead(r.Payload)
	if err != nil {
		return nil, err
	}
	old := head[:0]
	for _, m := range head {
		if age := c.cfg.AgeOf(m.Version.Time); age >= 0 && r.Version.Time-m.Version.Time > int64(age) {
			old = append(old, m)
		}
	}
	if len(old) == 0 {
		return func() {}, nil
	}
	c.commits.begin() // nothing is denied here until it ends
	if err := c.named(b, r.ID, old); err != nil {
		c.commits.end()
		return nil, err
	}
	return c.commits.end, nil
}

// named fails unless the replica has a record that names each upload, or cannot have denied
// it: a key may be far ahead of the clocks, and then a new upload looks old.
func (c *Collector) named(b *store.Backend, id foci.ID, old record.Head) error {
	watermark := b.Watermark(id).Version
	for i := range old {
		age := c.cfg.AgeOf(old[i].Version.Time)
		if watermark.Time < old[i].Version.Time+int64(age) {
			continue
		}
		named, err := b.Names(id, old[i].Upload)
		if err != nil {
			return err
		}
		if !named {
			return &foci.Error{
				Kind: foci.Gone, Msg: "the upload began more than " + age.String() + " before it was completed, and its content may be freed by now", Fix: "upload the object again",
			}
		}
	}
	return nil
}
