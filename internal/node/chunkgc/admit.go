package chunkgc

import (
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/store"
)

// Answer reports which of the uploads in m are old and unreferenced on backend b. The response only selects the uploads
// whose claims the sweep examines, so a manifest record that is stored meanwhile does no harm.
//
// It fails with the errors of [store.Garbage.ReferencesUpload].
func (c *Collector) Answer(b *store.Backend, m *wire.Uploads) (*wire.Verdicts, error) {
	reply := &wire.Verdicts{Epoch: m.Epoch, Yes: make([]bool, len(m.Uploads))}
	now := c.cfg.Now()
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
	return reply, nil
}

// isRecent reports whether an upload is recent enough that it can still be completed.
func (c *Collector) isRecent(chunks foci.Version, now int64) bool {
	return c.cfg.Age < 0 || chunks.Time+int64(c.cfg.Age) >= now
}

// checkReferences returns an error unless each upload meets one of two conditions. The first is that this replica
// references the upload. The second is that, according to the watermark, the upload cannot have been reported as
// unreferenced. The second condition matters when a key's version is far ahead of the clocks, which makes a new upload
// look old.
func (c *Collector) checkReferences(b *store.Backend, id foci.ID, old record.ManifestList) error {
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

// isOld reports whether a manifest record is so much newer than an upload that the upload may have been freed by age.
func (c *Collector) isOld(r *record.Record, m *record.Manifest) bool {
	age := c.cfg.Host.AgeOf(m.Version.Time)
	return age >= 0 && r.Version.Time-m.Version.Time > int64(age)
}

func lateError(age time.Duration) error {
	return &foci.Error{
		Kind: foci.Gone, Msg: "the upload began more than " + age.String() + " before it was completed, so its chunks may have been garbage-collected", Fix: "upload the object again",
	}
}
