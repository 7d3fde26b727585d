package reads

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/storage/reader"
)

// NullID returns the ID of an object's null version according to the newest version header in the log, or
// zero. It needs no encryption key.
//
// Kinds of errors: NotReady, Corrupt, Closed.
func (a *API) NullID(id foci.ID) (null foci.Version, err error) {
	if err := a.reader.Enter(); err != nil {
		return null, err
	}
	defer a.reader.Leave()
	err = reader.RetryIfMoved(func() error {
		s, _, err := a.reader.Index().Object(&id)
		if err != nil || s.Versions.Last.IsZero() {
			return err
		}
		at, _, found, err := a.reader.Locate(&id, s.Versions.Last)
		if err != nil || !found {
			return err
		}
		if at.Entry.IsHeadless() {
			return at.Entry.Lost()
		}
		r, err := a.reader.RecordHead(&id, at.Loc)
		if err != nil {
			return err
		}
		h, err := record.VersionHeaderOf(r.Meta)
		null = h.NullID
		return err
	})
	return null, err
}
