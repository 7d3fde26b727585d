package layout

import (
	"testing"

	"github.com/foci-store/foci/internal/core/erasure"
)

// dropping returns a layout in which the removed bucket "named" is paused.
func dropping(t testing.TB) *Layout {
	removed := must(t)(inState(t, erasure.Coding).EditBuckets().RemoveBucket("named"))
	return must(t)(removed.EditBuckets().BeginDrop([]string{"named"}))
}

func TestDropPausesClients(t *testing.T) {
	l := must(t)(Parse([]byte(encoded(t, dropping(t)))))
	if epoch, _ := l.PlannedBy("named"); epoch >= l.LastSwitch() {
		t.Errorf("requests with epoch %d are not stale", epoch)
	}
}

func TestDropNeedsAnUninterruptedPause(t *testing.T) {
	paused, names := dropping(t), []string{"named"}
	interrupted := must(t)(paused.EditBuckets().CreateBucket("another", nil, nil))
	for base, wantListed := range map[*Layout]bool{paused: false, interrupted: true} {
		next := must(t)(base.EditBuckets().FinishDrop(names))
		if _, isListed := next.Buckets["named"]; isListed != wantListed || base.CheckSuccessor(next) != nil {
			t.Errorf("listed = %t, want %t; %v", isListed, wantListed, base.CheckSuccessor(next))
		}
	}
	refusalWith(t, "cannot be dropped")(inState(t, erasure.Coding).EditBuckets().BeginDrop(names))
}
