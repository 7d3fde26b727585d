package client

import (
	"context"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/versioning"
)

var errVoidAppend = &foci.Error{
	Kind: foci.Invalid, Msg: "this ID may name an append, which cannot be deleted on its own in a versioned bucket",
	Fix: "put the content without the append, or delete the version null to delete the whole content",
}

// refuseAppend fails if id may name an append from before versioning was enabled. The null version takes
// its ID from the last append, but holds the whole content.
func (s *Session) refuseAppend(ctx context.Context, n foci.Name, id foci.Version) error {
	c, err := s.current(ctx, n)
	if err != nil {
		return err
	}
	if !c.State.BaseOp.IsVersioned() {
		if c.ID == id && appends(&c.State) > 0 {
			return errVoidAppend
		}
		return nil
	}
	switch v, err := s.findVersion(ctx, n, &c, versioning.Selector{ID: id}); {
	case foci.KindOf(err) == foci.NotFound: // DeleteVersion may still have an interrupted deletion to finish.
	case err != nil:
		return err
	case v.MayBeAppend():
		return errVoidAppend
	}
	return nil
}
