package object

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
)

// AsOf finds an object's content as of a version in its log: the union of what a quorum
// holds, to the end, since a void is newer than what it covers.
type AsOf struct {
	at    foci.Version
	found *record.Vote // as a read resolved it before; nil: unknown
	vote  record.Vote
	known bool
	void  foci.Version // the record that covers the content; zero: none
	named foci.Version // the record that names the version itself; zero: none

	base, newest bool // the log has those of found; or has any, if found has none
}

// NewAsOf begins before the first transaction. found is the vote on the object as a read
// resolved it before the log was read; nil if there was no such read.
func NewAsOf(at foci.Version, found *record.Vote) *AsOf { return &AsOf{at: at, found: found} }

// Add takes the next newer transaction. meta is as in [Voids.Add].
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
		if w.takes(a.vote.Newest, a.vote.Base) {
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
		a.vote = record.Vote{Base: e.Version, BaseOp: e.Op}
	}
	if e.Op != record.OpVoid {
		a.void = foci.Version{}
		a.vote.Include(e)
		a.vote.Newest = e.Version
	}
	a.known = e.Version == a.at
	return nil
}

// Result is the vote on the transactions up to the version, but for the voids among them:
// no group needs to have all of those. It fails with NotFound if
// there is no such version, if it left nothing, and if it is void. It fails with Gone if
// the log is not of the object that was found: it was destroyed as it was read, perhaps
// after a page with what was void and before one with the void.
func (a *AsOf) Result() (record.Vote, error) {
	switch {
	case a.Void():
		return a.vote, foci.Errorf(foci.NotFound, "version %v was taken away by %v", a.at, a.named)
	case !a.whole():
		return a.vote, foci.Errorf(foci.Gone, "version %v was destroyed as the log was read", a.found.Newest)
	case !a.known:
		return a.vote, foci.Errorf(foci.NotFound, "it has no version %v: it never had, or its space was reclaimed; foci history shows what is left", a.at)
	case !a.void.IsZero():
		return a.vote, foci.Errorf(foci.NotFound, "version %v was taken away by %v", a.at, a.void)
	case !a.vote.Exists():
		return a.vote, foci.Errorf(foci.NotFound, "version %v removed it", a.at)
	}
	return a.vote, nil
}

// Void reports whether a record names the version as taken away. That is so even if the
// version and what was below it are reclaimed.
func (a *AsOf) Void() bool { return !a.named.IsZero() }

func (a *AsOf) whole() bool {
	f := a.found
	return f == nil || a.base != f.Base.IsZero() && a.newest != f.Newest.IsZero()
}
