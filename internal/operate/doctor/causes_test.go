package doctor

import (
	"slices"
	"strings"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/bucketlayout"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/report"
)

func TestFailedDiskWithoutSpareIsOneFinding(t *testing.T) {
	o := automatic(t, 3, 1)
	failed := o.disk(0)
	failed.NotReady, failed.Disk = "backend 1234: gone", report.DiskMissing
	failed.Refusal.Problem = "gone"
	h, steps := o.Records.healing, []topology.RemedyStep{{Text: "add a disk"}}
	h.Decider, h.Waits = "n0", []topology.HealingWait{{Reason: "no-target", Node: "n0", Backend: failed.ID, Steps: steps}, {Reason: "no-target", Steps: steps}}
	o.Records.results[0].found = Healing(h, o.Nodes)
	found := o.Diagnose().Findings
	if len(found) != 1 || found[0].Code != DiskOut || !strings.HasSuffix(found[0].Why, "gone; healing cannot rebuild the data, because there is no spare disk") {
		t.Fatalf("got %+v", found)
	}
	h.Waits[0].Reason = "disabled"
	o.Records.results[0].found = Healing(h, o.Nodes)
	if found := o.Diagnose().Findings; len(found) != 2 {
		t.Errorf("healing that is off is a cause of its own, but got %+v", found)
	}
}

func TestFullDisksAreOneCriticalFinding(t *testing.T) {
	o := automatic(t, 3, 1)
	var keys []string
	for i, want := range []Severity{Warning, Critical, Critical} {
		b := &o.Nodes[0].Node.Backends[2-i]
		b.ReadOnly, b.Refusal.Cause = "x", report.RefusalFull
		found := o.Diagnose().Findings
		if len(found) != 1 || found[0].Code != DiskFull || found[0].Severity != want {
			t.Fatalf("%d full disks: got %+v", i+1, found)
		}
		keys = append(keys, found[0].Key())
	}
	if len(slices.Compact(keys)) != 1 {
		t.Errorf("the key changes with the disks: %q", keys)
	}
}

func TestFullDiskAdviceFitsVersionedBuckets(t *testing.T) {
	o := automatic(t, 3, 1)
	o.disk(0).ReadOnly, o.disk(0).Refusal.Cause = "x", report.RefusalFull
	o.Snapshot.Buckets = map[string]layout.Bucket{"docs": {Versioning: record.VersioningEnabled}}
	for want, usage := range map[string]map[string]client.Usage{
		"foci rm -r --old-versions docs/": {"docs": {Bytes: 10, VersionBytes: 90}},
		"foci rm --versions docs/KEY":     {"docs": {Bytes: 99, VersionBytes: 1}},
		"foci rm KEY":                     {"docs": {Bytes: 1}, "films": {Bytes: 99}},
	} {
		o.Records.usage = usage
		if step := o.Diagnose().Findings[0].Steps[0]; step.Commands[0] != want || !step.LosesData {
			t.Errorf("got %#v, want the command %s", step, want)
		}
	}
}

func TestEveryOutageHasAFinding(t *testing.T) {
	o := healthy(t)
	o.Records.results[1].err = foci.Errorf(foci.NoQuorum, "no quorum")
	d := o.Diagnose()
	if o.Summarize(&d).Health != HealthCritical || len(d.Findings) != 1 || d.Findings[0].Code != Unavailable || d.Findings[0].Severity != Critical {
		t.Errorf("got %+v", d.Findings)
	}
}

func TestConversionHasOneTrueFigure(t *testing.T) {
	idle := report.GroupWork{Done: true, Fraction: 1}
	for want, c := range map[string]bucketlayout.GroupChange{
		"converting bucket a to erasure code 2+2, 10% done, waiting for free space": {
			Stage: "recode", ConvertedBytes: 10, TotalBytes: 100, Backends: []report.GroupWork{idle, idle, idle, {Why: "x", MissingSpace: 1}},
		},
		"keeping 2KiB as full copies until all disks work": {
			Stage: "shrink", TotalBytes: 4096, Backends: []report.GroupWork{{Group: 1, WaitingBytes: 2048}, {Group: 2, WaitingBytes: 2048}, {Why: "x", Stuck: true}},
		},
	} {
		c.Bucket, c.Erasure = "a", "2+2"
		if got := conversions([]bucketlayout.GroupChange{c}); len(got) != 1 || got[0].String() != want {
			t.Errorf("got %v, want %s", got, want)
		}
	}
}

func TestPausedConversionAsksForSpaceOnlyIfCompactionCannotHelp(t *testing.T) {
	o := automatic(t, 3, 1)
	b := o.disk(0)
	o.Layout.Backends = []topology.LayoutBackend{{ID: b.ID, Disk: b.ID}}
	o.Layout.Conversions = []bucketlayout.GroupChange{{Stage: "recode", Backends: []report.GroupWork{{Backend: b.ID, Node: "n0", MissingSpace: 100}}}}
	for garbage, want := range map[uint64]bool{99: true, 100: false} {
		b.GarbageBytes = garbage
		if found := o.Diagnose().Findings; has(found, ConversionPaused) != want {
			t.Errorf("with %d bytes of garbage, got %+v", garbage, found)
		}
	}
}
