package s3

import (
	"errors"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/testing/bubble"
)

// A restore may load a bucket's policy long before the bucket's marker and objects.
func TestBackgroundTasksWaitForARestore(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s, ctx, policy := newSandbox(t), t.Context(), reserved.Name(reserved.Policy, "restored")
		s.putWithMeta(rights.Restoring, "{}", nil)
		s.putWithMeta(policy, policyOf("restored", allowPublicRead), nil)
		for task, err := range map[string]error{"TidySettings": s.server.catalog.TidySettings(ctx), "expire": s.server.expire()} {
			if !errors.Is(err, foci.Busy) {
				t.Errorf("%s returns %v during a restore", task, err)
			}
		}
		if _, err := s.session.Stat(ctx, policy); err != nil {
			t.Errorf("the restored policy is gone: %v", err)
		}
	})
}
