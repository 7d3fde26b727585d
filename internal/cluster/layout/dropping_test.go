package layout

import (
	"testing"

	"github.com/foci-store/foci/internal/core/erasure"
	"github.com/foci-store/foci/internal/protocol/feature"
)

// dropping returns a layout in which the removed bucket "named" is paused.
func dropping(t testing.TB) *Layout {
	removed := must(t)(inState(t, erasure.Coding).EditBuckets().RemoveBucket("named"))
	return must(t)(removed.EditBuckets().BeginDrop([]string{"named"}))
}

func TestDropPausesClientsOfAllReleases(t *testing.T) {
	paused := dropping(t)
	for level := range feature.Newest + 1 {
		text, err := paused.reducedTo(level).Marshal()
		if err != nil {
			t.Fatal(err)
		}
		l := must(t)(Parse(text))
		if epoch, _ := l.PlannedBy("named"); epoch >= l.LastSwitch() || l.sum() != paused.sum() {
			t.Errorf("level %d: requests with epoch %d are not stale, or the checksum differs", level, epoch)
		}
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
