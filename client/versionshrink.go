package client

import (
	"bytes"
	"context"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/versioning"
)

// convertWithMeta changes the metadata of unversioned content while it turns the content into a version. It is
// needed when the existing metadata leaves no room for a version's header.
func (s *Session) convertWithMeta(ctx context.Context, n foci.Name, sel versioning.Selector, change func([]byte) ([]byte, error)) (ObjectVersion, error) {
	o, unchanged, err := s.openUnchanged(ctx, n)
	if err != nil {
		return ObjectVersion{}, err
	}
	defer o.Close()
	switch {
	case o.found.ReplicaState.BaseOp.IsVersioned(): // Another client has converted the content.
		return s.setMeta(ctx, n, sel, change)
	case !sel.Null && sel.ID != o.info.Version:
		return ObjectVersion{}, errNoVersion
	}
	meta, err := change(o.info.Meta)
	if err != nil {
		return ObjectVersion{}, err
	}
	s, err = s.storeConverted(ctx, n, o, meta, unchanged)
	if err != nil {
		return ObjectVersion{}, err
	}
	return s.setMeta(ctx, n, sel, func(stored []byte) ([]byte, error) {
		if bytes.Equal(stored, meta) {
			return meta, nil
		}
		return change(stored) // A concurrent conversion finished first and stored different metadata.
	})
}
