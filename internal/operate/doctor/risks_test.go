package doctor

import (
	"slices"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/buckets/bucketlayout"
	"github.com/foci-store/foci/internal/cluster/capacity"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/remote/job"
)

func TestWorseRiskWarnsAgain(t *testing.T) {
	ofNode := func(n report.NodeReport) Finding {
		return Reported([]peer.NodeStatus{{Name: "n1", Node: &n}}, &topology.LayoutStatus{}, time.Now())[0]
	}
	percentFree := func(free uint64) Finding {
		return ofNode(report.NodeReport{Backends: []report.BackendReport{{Free: free, LogBytes: 100 - free}}})
	}
	openFiles := func(n uint64) Finding { return ofNode(report.NodeReport{OpenFiles: n, MaxFiles: 1000}) }
	groups := func(nodes, defaults string) Finding { return Groups(clusterOf(t, nodes, defaults))[0] }
	// The finding about the users replaces the finding about the default groups while a node is down or data is moving.
	users := func(defaults string) Finding {
		l, _ := clusterOf(t, "123", defaults)
		l.DefaultErasure = &layout.Placement{Groups: []foci.Group{1, 2, 3}}
		found := Groups(l, nil)
		return found[len(found)-1]
	}
	for _, test := range []struct{ accepted, noWorse, worse Finding }{
		{percentFree(4), percentFree(9), percentFree(2)},
		{openFiles(100), openFiles(200), openFiles(900)},
		{groups("1 2 2", "1,2"), groups("1 1 2", "1,2"), groups("1 1 1", "1")},
		{groups("123 123 123", "1,2,3"), groups("123 1 1", "1,2,3"), groups("1 1 1", "1")},
		{groups("1 2 2", "1,2"), users("1,2"), users("1")},
	} {
		base, _ := clusterOf(t, "1", "1")
		l, err := (&layout.RiskChange{Accept: test.accepted.RiskIDs()}).Apply(base.Layout)
		if err != nil {
			t.Fatal(err)
		}
		test.noWorse.ApplyAcceptance(l)
		test.worse.ApplyAcceptance(l)
		if !test.noWorse.IsNote() || test.worse.IsNote() {
			t.Errorf("want a note and a warning, got %+v and %+v", test.noWorse, test.worse)
		}
	}
}

// A layout stores hashes of these keys, so they must stay as release 0.8.0 wrote them.
func TestRiskKeysNeverChange(t *testing.T) {
	id, code := foci.BackendID{1}, layout.Placement{Code: record.Code{Data: 2, Parity: 2}, Groups: []foci.Group{1, 2, 3, 4}}
	keys := func(found ...Finding) (all []string) {
		for _, f := range found {
			for _, risk := range f.Risks {
				all = append(all, string(f.Kind)+": "+string(risk))
			}
		}
		return all
	}
	node := &report.NodeReport{MaxFiles: 1000, Backends: []report.BackendReport{{ID: id, Free: 9, LogBytes: 91, KeepsHistory: true}}}
	got := keys(slices.Concat(
		Reported([]peer.NodeStatus{{Name: "n1", Node: node}}, &topology.LayoutStatus{}, now),
		Groups(clusterOf(t, "1 2 3", "1"))[1:],
		Expiring("n1", []report.Expiry{{What: report.ExpiringS3Certificate, Ends: now.Add(day), Lifetime: day, Manual: true}}, now),
		Quotas([]bucketlayout.PrefixUsage{{Prefix: "a-", Buckets: 2, UsedBuckets: 2}}),
		Rebuilds(&topology.HealingStatus{Gaps: []topology.HealingGap{{Reason: "no-room"}}}),
		Jobs([]job.Status{{ID: "7", Health: job.Paused}}),
		[]Finding{
			*openChoice(&capacity.Trade{Benefit: "keep 3 replicas"}),
			{Kind: CrowdedMachine, Risks: append(failureRisks(placementRisk(code), false), failureRisks(Risk(topology.RedundancyText(code)), false)...)},
		},
	)...)
	want := []string{
		"disk: nearly full " + id.String() + " at grade 0", "open files: n1 with limit 1000", "retention: n1",
		"unused group: group 3 stores nothing", "redundancy: bucket  stops", "redundancy: bucket  loses data",
		"redundancy: bucket  without one disk stops", "redundancy: bucket  without one disk loses data",
		"certificate: n1 S3 certificate is short-lived", "quota: prefix a- reaches 2 buckets", "no rebuild: a failed disk of cluster is not rebuilt",
		"paused job: job 7 is paused after 0001-01-01T00:00:00Z", "open choice: does not keep 3 replicas",
		"crowded machine: code 2+2 on groups 1,2,3,4 stops", "crowded machine: code 2+2 stops",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got  %q\nwant %q", got, want)
	}
}
