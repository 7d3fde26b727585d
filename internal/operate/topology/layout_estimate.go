package topology

import (
	"context"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/protocol/report"
)

// estimate builds the plan of a change, and estimates the size of each transfer from the backends'
// reports.
func estimate(ctx context.Context, c *client.Client, done *status.Change) *LayoutPlan {
	p := &LayoutPlan{Epoch: done.Epoch, Transfers: []Transfer{}}
	if len(done.Transfers) == 0 {
		return p
	}
	l := peer.Of(c).Layout()
	var working []report.BackendReport
	for _, n := range peer.AskAll[report.NodeReport](ctx, c, l, status.AskNode) {
		if n.Is == nil {
			continue
		}
		for _, b := range n.Is.Backends {
			if m := l.MoveTo(b.ID); b.NotReady == "" && (m == nil || m.Birth.IsZero()) { // Skip a backend that is being refilled, because it lacks some data.
				working = append(working, b)
			}
		}
	}
	shares := sharesOf(l)
	for _, t := range done.Transfers {
		objects, bytes := groupSize(l, t.Group, working, shares)
		p.Transfers = append(p.Transfers, Transfer{
			Group: t.Group, From: t.From, To: t.To, Share: t.Fraction, Objects: uint64(objects * t.Fraction), Bytes: uint64(bytes * t.Fraction),
		})
	}
	return p
}

// groupSize extrapolates the size of group g from the groups that store the same buckets, including g itself. If none
// of their backends works, it uses all groups.
func groupSize(l *layout.Snapshot, g foci.Group, working []report.BackendReport, shares map[foci.BackendID]float64) (objects, bytes float64) {
	sets := l.SharedSets(g, g)
	alike := slices.DeleteFunc(slices.Clone(working), func(b report.BackendReport) bool {
		return shares[b.ID] == 0 || !slices.Equal(l.SharedSets(b.Group, b.Group), sets)
	})
	if len(alike) == 0 {
		alike = working
	}
	var rings float64
	for _, b := range alike {
		objects, bytes, rings = objects+float64(b.Objects), bytes+float64(b.Bytes), rings+shares[b.ID]
	}
	if rings == 0 {
		return 0, 0
	}
	return objects / rings, bytes / rings
}
