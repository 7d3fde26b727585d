package versioning

import (
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/protocol/record"
)

// NewPin returns a machine that stores the Keep fact of a version, which the current version usually lacks.
// Only an erasure can then remove the version. The result is the version's complete record. The machine
// fails with NotFound if there is no such version, or if its deletion has begun.
func NewPin(cfg quorum.Config, n foci.Name, id foci.Version) *Machine[record.Record] {
	m := newMachine[record.Record](cfg, n)
	m.start = func(now time.Duration) quorum.Out {
		return m.versioned(now, foci.Version{}, func(now time.Duration, c Current) quorum.Out {
			return m.scan(now, Range{Only: id}, func(now time.Duration, page Page) quorum.Out {
				v := page.Live()
				switch {
				case page.IsErased(id), id != c.ID && (v == nil || c.Hides(id)):
					return m.fail(errNoVersion)
				case id == c.ID && (v == nil || v.Entry.Version.Less(c.Entry.Version)):
					v = &c.Version
				}
				return m.content(now, v, func(now time.Duration, rec record.Record) quorum.Out {
					return m.store(now, record.Keep{ID: id, At: rec.Version}.Record(m.id, n), func(now time.Duration) quorum.Out { return m.finish(now, rec) })
				}, m.start)
			})
		})
	}
	return m
}
