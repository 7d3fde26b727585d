package driver

import (
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"
)

func TestLeftoverOutlastsAContainerStart(t *testing.T) {
	var l leftovers
	start := time.Now()
	for _, step := range []struct {
		after     time.Duration
		dead, due []string
	}{
		{0, []string{"stuck", "replaced"}, nil},
		{containerStartLimit - time.Second, []string{"stuck"}, nil},
		{containerStartLimit, []string{"stuck", "replaced"}, []string{"stuck"}},
		{containerStartLimit + time.Second, []string{"stuck", "replaced"}, nil},
	} {
		if due := l.overdue(step.dead, start.Add(step.after)); !slices.Equal(due, step.due) {
			t.Errorf("after %v, %q are removed, want %q", step.after, due, step.due)
		}
	}
}

// A damaged file is reported, and does not hide the other pods' requests.
func FuzzPublications(f *testing.F) {
	f.Add([]byte(""))
	f.Add([]byte("\x0a\x05vol"))
	f.Fuzz(func(t *testing.T, damaged []byte) {
		d := Publications(t.TempDir())
		if err := d.save("/good", &csi.NodePublishVolumeRequest{VolumeId: "volume"}); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(d.path("/damaged by the fuzzer"), damaged, 0o600); err != nil {
			t.Fatal(err)
		}
		all, err := d.load()
		if len(all) != 1 || all[0].TargetPath != "/good" || err == nil || !strings.Contains(err.Error(), "delete the file") {
			t.Errorf("got %v and %v", all, err)
		}
	})
}
