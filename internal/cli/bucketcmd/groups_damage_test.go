package bucketcmd

import (
	"testing"

	"github.com/foci-store/foci/client"
)

func TestWarningNamesEachDamagedObjectOnce(t *testing.T) {
	t.Parallel()
	reports := []client.ScrubReport{{Bad: []client.BadRecord{{Bucket: "photos", Key: "b.jpg"}, {ID: "nameless"}, {Bucket: "photos", Key: "a.jpg"}}}}
	got := damagedObjects([]client.ProcessStatus[[]client.ScrubReport]{{Is: &reports}, {Error: "down"}, {Is: &reports}})
	if want := `"photos/a.jpg", "photos/b.jpg"; foci scrub --status has the full list`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
