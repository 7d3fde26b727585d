package client

import (
	"testing"

	"github.com/foci-store/foci"
)

func TestUnreachableNodeDoesNotHideAReplicasReason(t *testing.T) {
	reason := foci.Errorf(foci.NoQuorum, "the first lock needs every group")
	unreachable, stale := foci.Errorf(foci.Unreachable, "no channel"), foci.Errorf(foci.StaleLayout, "newer epoch")
	for _, c := range []struct{ earlier, later, want error }{
		{nil, unreachable, unreachable},
		{reason, unreachable, reason},
		{unreachable, reason, reason},
		{reason, stale, stale},
	} {
		if got := clearerFailure(c.earlier, c.later); got != c.want {
			t.Errorf("after %v and %v: got %v, want %v", c.earlier, c.later, got, c.want)
		}
	}
}
