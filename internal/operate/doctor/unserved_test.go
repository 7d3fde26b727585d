package doctor

import (
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/report"
)

func TestAdviceToEmptyADirectoryIsMarked(t *testing.T) {
	b := report.BackendReport{Dir: "/a", NotReady: "x", Disk: report.DiskForeign, Refusal: report.Refusal{Advice: "empty the directory"}}
	steps := unservedRemedy(&peer.NodeStatus{Name: "n2", Node: new(report.NodeReport)}, &b)
	if last := steps[len(steps)-1]; !strings.Contains(last.Text, b.Refusal.Advice) || !last.LosesData || steps[0].LosesData {
		t.Errorf("the steps are %#v, want the node's advice last and marked", steps)
	}
}

func TestRemediesFitTheStateOfTheDisk(t *testing.T) {
	for _, test := range []struct {
		report       report.BackendReport
		says, avoids string
	}{
		{report.BackendReport{Dir: "/mnt/a/foci", NotReady: "x", Disk: report.DiskMissing, MountPoint: "/mnt/a"}, "mount DEVICE /mnt/a, then run chown --reference=/home/ann/keys /mnt/a", "disk refill"},
		{report.BackendReport{Dir: "/a", NotReady: "x", Refusal: report.Refusal{Cause: report.RefusalPermission}, Disk: report.DiskFailed, MountPoint: "/a"}, "with chown", "umount"},
		{report.BackendReport{Dir: "/a", NotReady: "x", Disk: report.DiskFailed}, "you can unmount the disk", "blank disk"},
		{report.BackendReport{Dir: "/a", NotReady: "x", Disk: report.DiskFailed, MountPoint: "/"}, "check dmesg", "umount"},
		{report.BackendReport{Dir: "/home/data", NotReady: "x", Disk: report.DiskMissing, MountPoint: "/home"}, "directory back", "DEVICE"},
		{report.BackendReport{Dir: "/a", NotReady: "x", Disk: report.DiskEmpty}, "run foci disk refill", "restart"},
		{report.BackendReport{Dir: "/a", NotReady: "x", Disk: report.DiskForeign, Refusal: report.Refusal{Cause: report.RefusalSuperseded, Advice: "add --merge"}}, "add --merge", "--accept-loss"},
		{report.BackendReport{Dir: "/a", NotReady: "x", Disk: report.DiskBlank}, "wait until healing", "mount"},
		{report.BackendReport{Dir: "/a", NotReady: "x"}, "mount it and restart the node", "healing"},
		{report.BackendReport{NotReady: "x", Disk: report.DiskMissing}, "remove disk", "blank disk"},
		{report.BackendReport{Failing: "many errors"}, "replace the disk", "disk refill"},
	} {
		node := peer.NodeStatus{Name: "n2", Node: &report.NodeReport{Backends: []report.BackendReport{test.report}}}
		node.Node.Directory.Path = "/home/ann/keys"
		found := Reported([]peer.NodeStatus{node}, new(topology.LayoutStatus), time.Now())
		if len(found) != 1 || !strings.Contains(found[0].Remedy, test.says) || strings.Contains(found[0].Remedy, test.avoids) {
			t.Errorf("found %+v, want one remedy with %q and without %q", found, test.says, test.avoids)
		}
	}
}
