package layout

import (
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/regroup"
)

// TestRecordGeneration checks that only an unused group can skip rollback detection, and only before it has copied data.
func TestRecordGeneration(t *testing.T) {
	recorded := 0
	for l := must(t)(onThreeOfSix(t).EditGroups().ChangeGroups("", []foci.Group{3, 4, 5}, nil)); l.Regroup != nil; l = afterWork(t, l) {
		for i, b := range l.Backends {
			next, err := l.EditGroups().RecordGeneration(b.ID, foci.Birth{1})
			if want := b.Group == 5 && l.Regroup.Stage == regroup.Copy && l.HasRegroupWork(&b); want != (err == nil) {
				t.Fatalf("group %d in stage %s: %v", b.Group, l.Regroup.Stage, err)
			}
			if err != nil {
				continue
			}
			if recorded++; next.Backends[i].Birth != (foci.Birth{1}) || next.NeedsGeneration(&next.Backends[i]) {
				t.Fatal("the generation is not recorded exactly once")
			}
		}
	}
	if recorded == 0 {
		t.Error("no generation was recorded")
	}
}
