package store

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
)

// NullID returns the ID of an object's null version according to the newest version header in the log, or
// zero. It needs no encryption key.
//
// Kinds of errors: NotReady, Corrupt, Closed.
func (b *Backend) NullID(id foci.ID) (null foci.Version, err error) {
	if err := b.enterUse(); err != nil {
		return null, err
	}
	defer b.leaveUse()
	err = retryIfMoved(func() error {
		s, _, err := b.index.Object(&id)
		if err != nil || s.Versions.Last.IsZero() {
			return err
		}
		at, _, found, err := b.locate(&id, s.Versions.Last)
		if err != nil || !found {
			return err
		}
		r, err := b.recordHead(&id, at.Loc)
		if err != nil {
			return err
		}
		h, err := record.VersionHeaderOf(r.Meta)
		null = h.NullID
		return err
	})
	return null, err
}

// CheckSpace fails with the cause [foci.ErrNoSpace] if an ordinary write of the given size would not fit.
func (b *Backend) CheckSpace(bytes int64) error { return b.health.checkFreeSpace(bytes) }
