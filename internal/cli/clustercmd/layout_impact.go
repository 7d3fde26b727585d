package clustercmd

import (
	"cmp"
	"context"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/display"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/report"
)

// confirmPlan shows a plan and asks for confirmation. Without a terminal, it prints the warnings and fails.
func confirmPlan(ctx context.Context, a *command.App, l *topology.LayoutStatus, q *topology.Request, plan *topology.LayoutPlan) error {
	if !a.Interactive() {
		warnAboutImpact(a, plan.Impact)
		return command.Usagef("%s: pass --yes to confirm, or --dry-run to see what would move", q.Warning)
	}
	if err := printPlan(a, l, plan, "will move"); err != nil {
		return err
	}
	return a.Confirm(ctx, cmp.Or(q.Warning, "this change puts the buckets at risk"))
}

// withAssignedIDs returns the impact of a preview, with the backend IDs of the applied change. The node draws a new
// backend's ID at random, so the preview has another ID than the applied change.
func withAssignedIDs(plan, done *topology.LayoutPlan) *report.LayoutImpact {
	if plan.Impact == nil {
		return nil
	}
	if plan.Impact.Planned != nil { // Both plans list the new disks in the order of the request.
		for i, c := range plan.Impact.Copies {
			if at := slices.Index(plan.Added, c.Backend); at >= 0 {
				plan.Impact.Copies[i].Backend = done.Added[at]
			}
		}
		return plan.Impact
	}
	receives := func(transfers []topology.Transfer, id foci.BackendID) bool {
		return slices.ContainsFunc(transfers, func(t topology.Transfer) bool { return t.To == id })
	}
	for i := range plan.Impact.Copies {
		c := &plan.Impact.Copies[i]
		added := slices.IndexFunc(done.Transfers, func(t topology.Transfer) bool { return t.Group == c.Group && !receives(plan.Transfers, t.To) })
		if added >= 0 && !receives(done.Transfers, c.Backend) {
			c.Backend = done.Transfers[added].To
		}
	}
	return plan.Impact
}

// impactTable returns a table with the fault tolerance and the available space of each placement. The impact may be
// nil.
func impactTable(impact *report.LayoutImpact) command.Section {
	table := command.Section{Header: "BUCKETS EFFECT BEFORE AFTER"}
	if impact == nil {
		return table
	}
	failures := topology.FailuresText
	for i := range impact.Placements {
		p := &impact.Placements[i]
		name, redundancy := topology.PlacementName(p), layout.DescribeErasure(p.Erasure, p.Groups)
		if impact.Planned != nil {
			redundancy = "erasure code " + p.Erasure
			if p.Erasure == client.ErasureOff {
				redundancy = display.Plural(len(p.Groups), "replica")
			}
		}
		table.Rows = append(table.Rows,
			[]string{name, "node failures, keeping a quorum", failures(p.Before.Nodes), failures(p.After.Nodes)},
			[]string{"  " + redundancy, "disk failures, keeping a quorum", failures(p.Before.Disks), failures(p.After.Disks)},
			[]string{"", "node failures, keeping the data", failures(p.Before.DataNodes), failures(p.After.DataNodes)},
			[]string{"", "disk failures, keeping the data", failures(p.Before.DataDisks), failures(p.After.DataDisks)},
		)
		for _, row := range topology.PlaceRows(p.Before, p.After, "the data") {
			table.Rows = append(table.Rows, append([]string{""}, row...))
		}
		if impact.Planned != nil {
			table.Rows = append(table.Rows, []string{"", "usable space", topology.RoomText(p.Usable.Before), topology.RoomText(p.Usable.After)})
		}
		table.Rows = append(table.Rows, []string{"", "room for large objects", topology.RoomText(p.Room.Before), topology.RoomText(p.Room.After)})
	}
	return table
}

func warnAboutImpact(a *command.App, impact *report.LayoutImpact) {
	for _, warning := range topology.ImpactWarnings(impact) {
		a.Message("%s", warning)
	}
}

// printPlanned prints a change that automatic placement carries out.
func printPlanned(a *command.App, l *topology.LayoutStatus, p *topology.LayoutPlan, verbPhrase string) error {
	copies := command.Section{Header: "DISK NODE RECEIVES"}
	for _, c := range p.Impact.Copies {
		if c.Bytes > 0 {
			copies.Rows = append(copies.Rows, []string{c.Backend.Short(), c.Node, display.Size(c.Bytes).String()})
		}
	}
	tables := slices.DeleteFunc([]command.Section{copies, impactTable(p.Impact)}, func(s command.Section) bool { return len(s.Rows) == 0 })
	if err := a.Tables(tables...); err != nil {
		return err
	}
	if p.Impact.Planned.Bytes == 0 && p.Impact.Planned.Wait != "" {
		return a.Line("nothing can move yet%s", a.EpochNote(p.Epoch))
	}
	if p.Impact.Planned.Bytes == 0 {
		return a.Line("nothing %s%s", verbPhrase, a.EpochNote(p.Epoch))
	}
	return a.Line("about %v %s; estimated time %s%s",
		display.Size(p.Impact.Planned.Bytes), verbPhrase, command.FormatAge(topology.EstimateDuration(l, p)), a.EpochNote(p.Epoch))
}
