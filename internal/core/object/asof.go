package object

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
)

// AsOf computes an object's content as of a given version. Its input is the union of a quorum's
// logs. The caller must add every transaction, including those newer than that version, because a
// void record is newer than the version it removes.
type AsOf struct {
	at    foci.Version
	found *record.ReplicaState // replica state from an earlier read; nil if unknown
	state record.ReplicaState
	known bool
	void  foci.Version // the void record that covers the content, or zero
	named foci.Version // the void record that names the requested version itself, or zero

	base, newest bool // whether the log contains found.Base and found.Newest; if either is zero, any base or version matches it
}

// NewAsOf returns an AsOf for the given version. The argument named "found" is the state that a read resolved before
// the log was listed, or nil if there was no such read.
func NewAsOf(at foci.Version, found *record.ReplicaState) *AsOf { return &AsOf{at: at, found: found} }

// Add processes the next transaction, in ascending order. meta has the same meaning as in
// [Voids.Add].
func (a *AsOf) Add(e *record.Entry, meta []byte) error {
	if f := a.found; f != nil {
		a.base = a.base || e.Op.IsBase() && (f.Base.IsZero() || e.Version == f.Base)
		a.newest = a.newest || f.Newest.IsZero() || e.Version == f.Newest
	}
	if e.Op.Voids() {
		w, err := voidOf(e, meta)
		if err != nil {
			return err
		}
		if w.removes(a.state.Newest, a.state.Base) {
			a.void = e.Version
		}
		if w.Version == a.at {
			a.named = e.Version
		}
	}
	if a.at.Less(e.Version) {
		return nil
	}
	if e.Op.IsBase() {
		a.state = record.ReplicaState{Base: e.Version, BaseOp: e.Op}
	}
	if e.Op != record.OpVoid {
		a.void = foci.Version{}
		a.state.Include(e)
		a.state.Newest = e.Version
	}
	a.known = e.Version == a.at
	return nil
}

// Result returns the replica state for the transactions up to the version. Void records are
// left out, because no single group needs to hold all of them.
//
// Result fails with NotFound if the version does not exist, removed the object, or was voided. It fails with Gone if
// the log does not match the replica state that was passed to [NewAsOf]. In that case the object was destroyed while
// its log was being read. The pages may then include a voided version but not its void record.
func (a *AsOf) Result() (record.ReplicaState, error) {
	switch {
	case a.Void():
		return a.state, foci.Errorf(foci.NotFound, "version %v was voided by %v", a.at, a.named)
	case !a.complete():
		return a.state, foci.Errorf(foci.Gone, "version %v was destroyed while the log was being read", a.found.Newest)
	case !a.known:
		return a.state, foci.Errorf(foci.NotFound, "the object has no version %v: it never existed, or its space was reclaimed; foci history lists the remaining versions", a.at)
	case !a.void.IsZero():
		return a.state, foci.Errorf(foci.NotFound, "version %v was voided by %v", a.at, a.void)
	case !a.state.Exists():
		return a.state, foci.Errorf(foci.NotFound, "the object was removed by version %v", a.at)
	}
	return a.state, nil
}

// Void reports whether a void record names the version. The result stays true even after the
// version and all older versions have been reclaimed.
func (a *AsOf) Void() bool { return !a.named.IsZero() }

func (a *AsOf) complete() bool {
	f := a.found
	return f == nil || a.base != f.Base.IsZero() && a.newest != f.Newest.IsZero()
}
