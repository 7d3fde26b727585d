package bucketcmd

import (
	"testing"

	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/protocol/report"
)

func TestWarningNamesEachDamagedObjectOnce(t *testing.T) {
	t.Parallel()
	reports := []report.ScrubReport{{Bad: []report.BadRecord{{Bucket: "photos", Key: "b.jpg"}, {ID: "nameless"}, {Bucket: "photos", Key: "a.jpg"}}}}
	got := damagedObjects([]peer.ProcessStatus[[]report.ScrubReport]{{Is: &reports}, {Error: "down"}, {Is: &reports}})
	if want := `"photos/a.jpg", "photos/b.jpg"; foci scrub --status has the full list`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
