package client

import (
	"cmp"
	"context"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/protocol/record"
)

// resolveWritten is like resolve, but also accepts an [Info.Written] as the selected version.
func (s *Session) resolveWritten(ctx context.Context, n foci.Name, sel selection, newQuery finder, inline *peer.Bodies) (quorum.Found, error) {
	found, err := s.resolve(ctx, n, &sel, newQuery, inline)
	if err == nil || foci.KindOf(err) != foci.NotFound && foci.KindOf(err) != foci.Gone {
		return found, err
	}
	origin, failed := s.originOf(ctx, n, sel.version)
	if failed != nil || origin == sel.version {
		return found, cmp.Or(failed, err)
	}
	return s.resolve(ctx, n, &selection{version: origin}, newQuery, inline)
}

// originOf maps the [Info.Written] of content with appends back to the transaction from which it was derived. This lets
// callers pass Written as a version. It returns any other version unchanged.
func (s *Session) originOf(ctx context.Context, n foci.Name, written foci.Version) (foci.Version, error) {
	if !record.MayBeDerived(written) {
		return written, nil
	}
	if s.isVersioned(n) {
		c, err := s.current(ctx, n)
		if err != nil || record.DerivedFrom(written, c.Header.NullID) {
			return c.Header.NullID, err
		}
	}
	for e, err := range s.log(ctx, n, new(foci.Version)) {
		if err != nil {
			return foci.Version{}, err
		}
		if record.DerivedFrom(written, e.Version) {
			return e.Version, nil
		}
	}
	return written, nil
}
