package client

import (
	"context"

	"github.com/foci-store/foci"
)

// Claim leaves the pending marker of a creation that was killed after its first step.
func Claim(ctx context.Context, s *Session, name string, spec BucketSpec) error {
	k := &creation{s: s, name: name, spec: spec, isMarked: true}
	if err := k.validate(); err != nil {
		return err
	}
	return k.claim(ctx, foci.Version{})
}
