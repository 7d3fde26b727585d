package doctor

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/report"
)

// brief returns the texts of some findings.
func brief(found ...Finding) (text string) {
	for _, f := range found {
		text += fmt.Sprintf("{%s %s %s %s }", f.Kind, f.Thing, f.Why, f.Remedy)
	}
	return text
}

func TestDiskProblemsHaveOneStepWithACommand(t *testing.T) {
	for command, b := range map[string]report.BackendReport{
		"mount DEVICE /a": {NotReady: "x", Disk: report.DiskMissing, MountPoint: "/a"},
		"umount /a":       {NotReady: "x", Disk: report.DiskFailed, MountPoint: "/a"},
		"foci healing":    {NotReady: "x", Disk: report.DiskBlank},
		"foci rm KEY":     {ReadOnly: "x", Refusal: report.Refusal{Cause: report.RefusalFull}},
		// The file system's free space includes the reserve, which Foci cannot use.
		"foci gc --wait": {LogBytes: 320 << 20, Free: 80 << 20, Growth: report.GrowthReport{Free: 16 << 20, Total: 336 << 20}},
	} {
		b.Dir = "/a"
		node := peer.NodeStatus{Name: "n2", Node: &report.NodeReport{Backends: []report.BackendReport{b}}}
		node.Node.Directory.Path = "/keys"
		found := Reported([]peer.NodeStatus{node}, new(topology.LayoutStatus), time.Now())
		if len(found) != 1 || !slices.Contains(slices.Concat(found[0].Steps[0].Commands, found[0].Steps[0].See), command) || strings.HasPrefix(found[0].Remedy, "if ") {
			t.Errorf("found %+v, want one step with %q", found, command)
		}
	}
}
