package topology

import (
	"fmt"
	"strconv"

	"github.com/foci-store/foci/internal/base/display"
	"github.com/foci-store/foci/internal/buckets/bucketlayout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/protocol/report"
)

// CodeText returns "replicated", a code such as "4+2", or a code with a transitional state, such as "4+2 (growing)".
func CodeText(r *bucketlayout.Redundancy) string {
	switch {
	case r.Code == "":
		return r.State
	case r.State == "coding":
		return r.Code
	}
	return r.Code + " (" + r.State + ")"
}

// RatioText formats the bytes on disk per byte stored. It returns "-" for a bucket without content.
func RatioText(r *bucketlayout.Redundancy) string {
	if r.ContentBytes == 0 {
		return "-"
	}
	return strconv.FormatFloat(r.DiskPerByte, 'f', 2, 64)
}

// ToleranceText says how many more disks, nodes, machines or zones may fail.
func ToleranceText(t report.Tolerance) string {
	if t.Disks < 0 || t.Nodes < 0 {
		return "none, too many have failed"
	}
	text := display.Plural(t.Disks, "disk") + " or " + display.Plural(t.Nodes, "node")
	if t.Disks < t.Nodes { // Fewer disks than nodes may fail only if several nodes share a disk.
		text += " (nodes share a disk)"
	}
	return text + PlacesText(t)
}

// PlacesText continues a text about node failures with the machines and the zones, as far as the nodes report them.
func PlacesText(t report.Tolerance) (text string) {
	add := func(count, smaller int, unit string) {
		if count < smaller {
			text += ", but " + display.Plural(count, unit)
		} else {
			text += " or " + display.Plural(count, unit)
		}
	}
	if t.MachinesKnown {
		add(t.Machines, t.Nodes, "machine")
	}
	if t.ZonesKnown {
		add(t.Zones, t.Machines, "zone")
	}
	return text
}

// RedundancyProblems returns a sentence for each reason why a bucket's redundancy is reduced or its figures are uncertain.
func RedundancyProblems(bucket string, r *bucketlayout.Redundancy) (problems []string) {
	if r.LostRecords > 0 || r.ObjectTolerance.Disks < 0 {
		problems = append(problems, "some objects cannot be read at the moment: list them with foci bucket check "+bucket)
	} else if r.Tolerance.Disks < 0 {
		problems = append(problems, "S3 is unavailable, because the users and settings have no quorum: see foci node ls")
	}
	if r.MissingShards > 0 {
		problems = append(problems, fmt.Sprintf("%s must be rebuilt: see foci repair status", display.Plural(int(r.MissingShards), "missing shard")))
	}
	if r.UnavailableBackends > 0 {
		problems = append(problems, fmt.Sprintf("the size on disk is an estimate, because %s did not report: see foci backend ls", display.Plural(r.UnavailableBackends, "backend")))
	}
	if r.Scanning {
		problems = append(problems, "the backends are still counting the data that waits for conversion")
	}
	return problems
}

// ShardProblem describes the shards that a backend lacks. It returns "" if the backend lacks none.
func ShardProblem(b *report.BackendReport) string {
	switch missing := display.Plural(int(b.MissingShards), "missing shard"); {
	case b.LostRecords > 0:
		return fmt.Sprintf("the disk has %s, and cannot decode %s from the disks that respond", missing, display.Plural(int(b.LostRecords), "record"))
	case b.MissingShards > 0:
		return "the disk has yet to rebuild " + missing
	}
	return ""
}

// MissingShards returns the number of missing shards on the nodes that have responded.
func MissingShards(nodes []peer.NodeStatus) (missing int64) {
	for _, b := range BackendReports(nodes) {
		missing += b.MissingShards
	}
	return missing
}

// StageFraction returns the finished part of the current stage of a change.
func StageFraction(c *bucketlayout.GroupChange) (fraction float64) {
	if c.TotalBytes > 0 {
		return float64(c.ConvertedBytes) / float64(c.TotalBytes)
	}
	for _, w := range c.Backends {
		fraction += w.Fraction / float64(len(c.Backends))
	}
	return fraction
}
