package volume_test

import (
	"strings"
	"testing"

	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/filesys/volume"
	"github.com/foci-store/foci/internal/testing/bubble"
)

func TestPanicStopsOnlyALimitedVolume(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		v, err := volume.Open(t.Context(), newCluster(t, 1)(), "home", volume.Options{Limited: true})
		must(t, err)
		for _, call := range []func(*mount.Call) error{func(*mount.Call) error { panic("a defect") }, (*mount.Call).Ready} {
			if err := v.Do(t.Context(), call); err == nil || !strings.Contains(err.Error(), "a defect") {
				t.Errorf("the call returned %v, want the cause of the panic", err)
			}
		}
		if v.Close(t.Context()) == nil {
			t.Error("the session ended cleanly")
		}
	})
}
