package bucketcmd

import (
	"fmt"
	"strconv"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/bucketlayout"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/server/settings"
)

// Replicas is the value of --replicas. It is 0 if the flag is absent.
type Replicas int

// Set parses a number of replicas, or the word default.
func (r *Replicas) Set(text string) error {
	n, err := strconv.Atoi(text)
	if text == "default" {
		n = bucketlayout.DefaultReplicas
	} else if err != nil || n < 1 || n > foci.MaxGroups {
		return fmt.Errorf("want 1 to %d replicas", foci.MaxGroups)
	}
	*r = Replicas(n)
	return nil
}

func (r *Replicas) String() string { return strconv.Itoa(int(*r)) }

// Type names the value in the help text.
func (*Replicas) Type() string { return "number" }

// redundancyText describes a bucket of an automatic cluster by its replicas or its code, or else by its groups.
func redundancyText(b *client.Bucket) string {
	switch {
	case !b.Automatic:
		return "groups " + layout.GroupList(b.Groups)
	case b.Erasure != nil:
		return b.Erasure.Code
	}
	return command.Plural(len(b.Groups), "replica")
}

// placementRow returns the row of foci bucket stat about the groups, the replicas or the shards.
func placementRow(b *client.Bucket) []string {
	switch n := strconv.Itoa(len(b.Groups)); {
	case !b.Automatic:
		return []string{"groups", layout.GroupList(b.Groups)}
	case b.Erasure != nil:
		return []string{"shards", n}
	case b.FixedReplicas:
		return []string{"replicas", n + " (fixed)"}
	default:
		return []string{"replicas", n}
	}
}

// subjectOf names what a change in an automatic cluster applies to.
func subjectOf(bucket string) string {
	switch bucket {
	case "":
		return "the cluster"
	case bucketlayout.DefaultBucket:
		return "the default redundancy"
	}
	return "bucket " + bucket
}

// goalOf describes the result of a change in an automatic cluster.
func goalOf(bucket, code string, target []foci.Group) string {
	if bucket == "" {
		return command.Plural(len(target), "default replica")
	}
	return layout.DescribeRedundancy(code, len(target))
}

// PrintAutomaticPlan prints a plan whose groups Foci has chosen. minSize is zero unless the request has a minimum size.
func PrintAutomaticPlan(a *command.App, p *report.GroupPlan, minSize int64, dryRun bool) error {
	subject, goal, verb := subjectOf(p.Bucket), goalOf(p.Bucket, p.Erasure, p.Target)+minSizeSuffix(minSize), "will"
	switch {
	case p.Unchanged:
		return a.Line("%s already has %s; no data moves", subject, goal)
	case p.Running:
		return a.Line("%s is already changing to %s", subject, goal)
	case dryRun:
		verb = "would"
	}
	var bytes uint64
	for _, c := range p.Copies {
		bytes += c.Bytes
	}
	if err := printPlanTables(a, p, "the data"); err != nil {
		return err
	}
	return a.Line("%s %s change to %s; the disks receive about %v", subject, verb, goal, settings.Size(bytes))
}

// nodeCopies sums up the copies of a plan for each node.
func nodeCopies(copies []report.GroupCopy) command.Section {
	table, bytes, row := command.Section{Header: "NODE RECEIVES FITS"}, map[string]uint64{}, map[string][]string{}
	for _, c := range copies {
		if row[c.Node] == nil {
			row[c.Node] = []string{c.Node, "", "yes"}
			table.Rows = append(table.Rows, row[c.Node])
		}
		bytes[c.Node] += c.Bytes
		row[c.Node][1] = settings.Size(bytes[c.Node]).String()
		if !c.Fits {
			row[c.Node][2] = fmt.Sprintf("no: a disk with %v free receives %v", settings.Size(c.Free), settings.Size(c.DiskBytes))
		}
	}
	return table
}
