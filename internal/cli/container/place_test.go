package container

import (
	"os"
	"strings"
	"testing"

	"github.com/foci-store/foci/internal/cluster/layout"
)

// Release 0.5.0 refuses a configuration file with the keys machine or zone.
func TestPlaceStaysOffTheVolume(t *testing.T) {
	n, err := prepare(t, t.TempDir(), "box", "FOCI_MACHINE=server-7", "FOCI_ZONE=rack-2")
	must(t, err)
	text, err := os.ReadFile(n.ConfigFile)
	must(t, err)
	if n.Placing.Place != (layout.Place{Machine: "server-7", Zone: "rack-2"}) || strings.Contains(string(text), "server-7") || strings.Contains(string(text), "rack-2") {
		t.Errorf("the place is %+v, and the file is:\n%s", n.Placing, text)
	}
	_, err = prepare(t, t.TempDir(), "box", "FOCI_ZONE=a b")
	wantError(t, "a zone with a space", err, "FOCI_ZONE")
}
