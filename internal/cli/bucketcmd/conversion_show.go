package bucketcmd

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/bucketlayout"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/server/settings"
)

// printConversionPlan prints the plan of a conversion. minSize is zero unless the request has a minimum size.
func printConversionPlan(a *command.App, p *report.GroupPlan, minSize int64, dryRun bool) error {
	target, verb := layout.DescribeErasure(p.Erasure, p.Target)+minSizeSuffix(minSize), "will"
	switch {
	case p.Unchanged:
		return a.Line("bucket %s already has %s; nothing to change", p.Bucket, target)
	case p.Running:
		return a.Line("bucket %s is already converting to %s", p.Bucket, target)
	case dryRun:
		verb = "would"
	}
	copied := "no data is copied"
	switch {
	case p.BytesPerGroup == 0:
	case p.FromErasure != "":
		copied = fmt.Sprintf("each of these groups then holds about %v", settings.Size(p.BytesPerGroup))
	case len(p.Copies) > 0 && (p.Erasure == client.ErasureOff || slices.Equal(p.From, p.Target)):
		copied = fmt.Sprintf("each of these groups restores about %v", settings.Size(p.BytesPerGroup))
	case len(p.Copies) > 0:
		copied = fmt.Sprintf("each joining group receives about %v", settings.Size(p.BytesPerGroup))
	}
	if err := printPlanTables(a, p, "the data"); err != nil {
		return err
	}
	if p.Erasure == client.ErasureOff && len(p.Target) > 3 && slices.Equal(p.From, p.Target) {
		a.Message("the bucket keeps all %d groups, and so takes %[1]d bytes on disk per byte; to keep fewer replicas, list their groups with --groups", len(p.Target))
	}
	return a.Line("bucket %s %s convert to %s; %s", p.Bucket, verb, target, copied)
}

// isReforming reports whether the replicas are changing the form of their records, while no group joins or leaves.
func isReforming(c *bucketlayout.GroupChange) bool {
	return slices.Contains([]string{"shrink", "expand", "recode"}, c.Stage)
}

// reformText summarizes a stage for which [isReforming] is true.
func reformText(c *bucketlayout.GroupChange) string {
	done, waiting := 0, int64(0)
	for _, w := range c.Backends {
		if waiting += w.WaitingBytes; w.Done {
			done++
		}
	}
	if c.Forbidden != "" {
		return "all shards are converted, but compliance retention forbids the last step"
	}
	if c.Stage != "shrink" && done == len(c.Backends) {
		return "all shards are converted; the other groups leave when no moves or other changes are running"
	}
	if c.Automatic && c.TotalBytes > 0 {
		return fmt.Sprintf("stage %s, %d%% of the data converted", c.Stage, min(99, 100*c.ConvertedBytes/c.TotalBytes))
	}
	if c.Automatic {
		return fmt.Sprintf("stage %s, %v left on all disks", c.Stage, settings.Size(waiting))
	}
	return fmt.Sprintf("stage %s, %d of %d backends done, %v left", c.Stage, done, len(c.Backends), settings.Size(waiting))
}

func printReformTable(a *command.App, c *bucketlayout.GroupChange) error {
	var rows [][]string
	for _, w := range c.Backends {
		state := "working"
		switch {
		case w.Done:
			state = "done"
		case w.Why != "":
			state = "waiting"
		}
		rows = append(rows, []string{w.Backend.Short(), w.Node, strconv.Itoa(int(w.Group)), state, settings.Size(w.WaitingBytes).String()})
	}
	return a.Table("BACKEND NODE GROUP STATE LEFT", rows)
}
