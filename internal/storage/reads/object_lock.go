package reads

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/objectlock"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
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
		if at.Entry.IsHeaderless() {
			return at.Entry.Lost()
		}
		r, err := a.reader.IndexedHeader(&id, at.Loc)
		if err != nil {
			return err
		}
		h, err := record.VersionHeaderOf(r.Meta)
		null = h.NullID
		return err
	})
	return null, err
}

// VersionFacts is like [API.VersionSet] for one ID, but reads no record.
//
// Kinds of errors: NotReady, Corrupt, Closed.
func (a *API) VersionFacts(id foci.ID, version foci.Version) (wire.VersionSetReply, error) {
	if err := a.reader.Enter(); err != nil {
		return wire.VersionSetReply{}, err
	}
	defer a.reader.Leave()
	return a.setRows(&wire.VersionSet{ID: id, Only: version, Limit: 1})
}

// TryClearing performs the dry run, called a trial, of a tombstone that erases a version; see objectlock.Clearing. It
// also returns the digest of the version set. The trial fails if any error occurs, or if the set changes during the
// trial.
func (a *API) TryClearing(id foci.ID, version foci.Version) (sum record.Hash, passed bool) {
	if a.reader.Enter() != nil {
		return sum, false
	}
	defer a.reader.Leave()
	x := a.reader.Index()
	before, _, err := x.Object(&id)
	c := objectlock.Clearing{Kept: before.Versions.Kept}
	if err == nil {
		c.Row, err = x.SetRow(&id, version)
	}
	if err == nil {
		_, _, c.Occupied, err = a.reader.Locate(&id, record.Erasure{ID: version}.Record(id, foci.Name{}).Version)
	}
	if err != nil || !c.PassesTrial() {
		return sum, false
	}
	after, _, err := x.Object(&id)
	return before.Versions.Sum, err == nil && after.Versions == before.Versions
}
