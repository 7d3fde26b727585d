package bucketcmd

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/bucketlayout"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/server/settings"
)

func groupsLabel(bucket string) string {
	if bucket == "" {
		return "the default groups"
	}
	return "the groups of bucket " + bucket
}

func printGroupPlan(a *command.App, p *report.GroupPlan, dryRun bool) error {
	label, target, verb := groupsLabel(p.Bucket), layout.GroupList(p.Target), "will"
	switch {
	case p.Erasure != "":
		return printConversionPlan(a, p, 0, dryRun)
	case p.Unchanged:
		return a.Line("%s are already %s; nothing to change", label, target)
	case p.Running:
		return a.Line("%s are already changing to %s", label, target)
	case dryRun:
		verb = "would"
	}
	if layout.GroupList(p.From) == target { // The change is canceled before its first step.
		return a.Line("%s %s stay %s", label, verb, target)
	}
	copied := "no group joins"
	if len(p.Copies) > 0 {
		copied = fmt.Sprintf("each joining group copies about %v", settings.Size(p.BytesPerGroup))
	}
	if err := printPlanTables(a, p, "a replica"); err != nil {
		return err
	}
	return a.Line("%s %s change from %s to %s; %s", label, verb, layout.GroupList(p.From), target, copied)
}

// printPlanTables prints the data that a plan copies, the space that it needs, and its fault tolerance. The kept
// argument, such as "a replica", labels the rows about data loss.
func printPlanTables(a *command.App, p *report.GroupPlan, kept string) error {
	var tables []command.Section
	if len(p.Copies) > 0 && p.Automatic {
		tables = append(tables, nodeCopies(p.Copies))
	} else if len(p.Copies) > 0 {
		tables = append(tables, command.Section{Header: "GROUP BACKEND NODE BYTES FREE FITS", Rows: copyRows(p.Copies)})
	}
	if s := p.Space; s != nil {
		tables = append(tables, command.Section{Header: "SPACE BEFORE AFTER", Rows: [][]string{
			{"size on disk", settings.Size(s.DiskBefore).String(), settings.Size(s.DiskAfter).String()},
			{"room for large objects", topology.RoomText(s.Room.Before), topology.RoomText(s.Room.After)},
		}})
	}
	failures := topology.FailuresText
	rows := [][]string{
		{"node failures, keeping a quorum", failures(p.Before.Nodes), failures(p.After.Nodes)},
		{"disk failures, keeping a quorum", failures(p.Before.Disks), failures(p.After.Disks)},
		{"node failures, keeping " + kept, failures(p.Before.DataNodes), failures(p.After.DataNodes)},
		{"disk failures, keeping " + kept, failures(p.Before.DataDisks), failures(p.After.DataDisks)},
	}
	rows = append(rows, topology.PlaceRows(p.Before, p.After, kept)...)
	return a.Tables(append(tables, command.Section{Header: "TOLERATES BEFORE AFTER", Rows: rows})...)
}

func copyRows(copies []report.GroupCopy) (rows [][]string) {
	for _, c := range copies {
		free, fits := settings.Size(c.Free).String(), "yes"
		switch {
		case c.Free < 0:
			free, fits = "unknown", "unknown"
		case !c.Fits && c.DiskBytes > c.Bytes:
			fits = fmt.Sprintf("no: the shared disk receives %v", settings.Size(c.DiskBytes))
		case !c.Fits:
			fits = "no"
		}
		rows = append(rows, []string{strconv.Itoa(int(c.Group)), c.Backend.Short(), c.Node, settings.Size(c.Bytes).String(), free, fits})
	}
	return rows
}

// outageNotes returns the messages about the failed hardware of a plan.
func outageNotes(p *report.GroupPlan) (notes []string) {
	switch {
	case p.Automatic && len(p.Awaited) > 0:
		return []string{"some disks are down, and the conversion ends only when they have returned or their data is rebuilt"}
	case p.Automatic && len(p.Absent) > 0:
		return []string{"some disks are down, so the change does not wait for them"}
	}
	for _, g := range p.Absent {
		if !slices.Contains(p.Awaited, g) {
			notes = append(notes, fmt.Sprintf("group %d is down or has a failed backend, so the change does not wait for that group", g))
		}
	}
	for _, g := range p.Awaited {
		notes = append(notes, fmt.Sprintf("group %d is down or has a failed backend, and the conversion ends only when that group has returned or its failed backends are replaced", g))
	}
	return notes
}

// unitOf returns the word that the output uses for one member of a quorum.
func unitOf(isAutomatic bool) string {
	if isAutomatic {
		return "replica"
	}
	return "group"
}

// planNotes returns the messages about a plan's limits and side effects.
func planNotes(p *report.GroupPlan) []string {
	notes := outageNotes(p)
	if p.Staying > 0 {
		notes = append(notes, "the change does not move "+command.Plural(p.Staying, "bucket")+" with an erasure code")
	}
	if len(p.Target) == 2 {
		notes = append(notes, fmt.Sprintf("two %ss tolerate no outage, because a quorum needs both; use three %[1]ss to stay available", unitOf(p.Automatic)))
	}
	if warning := topology.GrowthWarning(len(p.From), len(p.Target)); warning != "" && p.Automatic {
		notes = append(notes, warning)
	}
	if warning := topology.PlacesWarning(p); warning != "" && !p.LowersRedundancy {
		notes = append(notes, warning)
	}
	if limit := topology.DefaultGroupsLimit(p.Automatic, p.After, p.ObjectsAfter); limit != "" {
		notes = append(notes, limit)
	}
	if s := p.Space; s != nil && !p.Running && topology.HasLessRoom(s.Room) {
		notes = append(notes, fmt.Sprintf("the change leaves room for %s instead of %s", topology.RoomText(s.Room.After), topology.RoomText(s.Room.Before)))
	}
	return notes
}

// stageText summarizes the current stage of a change of groups.
func stageText(c *bucketlayout.GroupChange) string {
	if isReforming(c) {
		return reformText(c)
	}
	var bytes int64
	for _, w := range c.Backends {
		bytes += w.Bytes
	}
	current := "current groups " + layout.GroupList(c.Groups)
	if c.Automatic {
		current = "each object is on " + command.Plural(len(c.Groups), "disk")
	}
	return fmt.Sprintf("%s, stage %s at %.0f%%, %v copied", current, c.Stage, 100*topology.StageFraction(c), settings.Size(bytes))
}

// obstacles returns a message for each reason that delays a change of groups.
func obstacles(c *bucketlayout.GroupChange) (all []string) {
	if c.Forbidden != "" {
		return []string{"the change waits: " + c.Forbidden, "it continues when the retention has ended; to go back, run " + c.Reversal}
	}
	stuck := false
	for _, w := range c.Backends {
		stuck = stuck || w.Stuck
		text := fmt.Sprintf("waiting for backend %s of node %s, group %d: %s", w.Backend.Short(), w.Node, w.Group, w.Why)
		if c.Automatic {
			text = fmt.Sprintf("waiting for a disk of node %s: %s", w.Node, w.Why)
		}
		if w.Why != "" && !slices.Contains(all, text) {
			all = append(all, text)
		}
	}
	if stuck && isReforming(c) {
		all = append(all, "the conversion resumes when the disks respond; if a disk or node is lost, replace it, as foci doctor describes")
	} else if stuck && c.Automatic {
		all = append(all, "the change resumes when the disks respond or are rebuilt; to continue without them, repeat the command, or run foci layout groups --cancel")
	} else if stuck {
		all = append(all, "the change resumes when the backends respond; if a node is lost, run "+layout.GroupsCommand(c.Bucket, layout.GroupList(c.Target))+" again, or foci layout groups --cancel")
	}
	return all
}

// ExplainForbidden prints the conversions that wait for the end of a compliance retention.
func ExplainForbidden(ctx context.Context, a *command.App, cl *client.Client) {
	l := peer.Of(cl).Layout()
	for _, name := range slices.DeleteFunc(l.CodedBuckets(), func(name string) bool { return !l.IsChanging(name) }) {
		if c := bucketlayout.BucketGroupChange(ctx, cl, name); c != nil && c.Forbidden != "" {
			a.Message("%s: %s", subjectOf(name), strings.Join(obstacles(c), "; "))
		}
	}
}

// PrintGroupChange prints the progress of a change of groups or a conversion.
func PrintGroupChange(a *command.App, c *bucketlayout.GroupChange) error {
	text := stageText(c)
	if len(c.Absent) > 0 && !c.Automatic {
		text += "; this stage does not wait for groups " + layout.GroupList(c.Absent)
	}
	title := fmt.Sprintf("%s are changing from %s to %s", groupsLabel(c.Bucket), layout.GroupList(c.From), layout.GroupList(c.Target))
	if c.Automatic {
		title = subjectOf(c.Bucket) + " is changing to " + goalOf(c.Bucket, c.Erasure, c.Target)
	} else if c.Erasure != "" {
		title = subjectOf(c.Bucket) + " is converting to " + layout.DescribeErasure(c.Erasure, c.Target)
	}
	if err := a.Line("%s: %s", title, text); err != nil {
		return err
	}
	for _, text := range obstacles(c) {
		a.Message("%s", text)
	}
	if c.Automatic && a.HidesInternals() {
		return nil
	}
	if isReforming(c) {
		return printReformTable(a, c)
	}
	var rows [][]string
	for _, w := range c.Backends {
		rows = append(rows, []string{
			w.Backend.Short(), w.Node, strconv.Itoa(int(w.Group)), fmt.Sprintf("%.0f%%", 100*w.Fraction), strconv.FormatInt(w.Objects, 10), settings.Size(w.Bytes).String(),
		})
	}
	return a.Table("BACKEND NODE GROUP PROGRESS OBJECTS BYTES", rows)
}

// progressInterval is the shortest time between two progress messages for the same stage.
const progressInterval = 5 * time.Second

// FollowGroups waits for a change, and prints what delays it. It reports the progress of each stage to the advance
// function. If that function is nil, FollowGroups prints the stages instead.
func FollowGroups(ctx context.Context, a *command.App, cl *client.Client, p *report.GroupPlan, advance func(float64)) error {
	var stage string
	var due time.Time
	reported := make(map[string]bool)
	once := func(text string) {
		if !reported[text] {
			reported[text] = true
			a.Message("%s", text)
		}
	}
	err := bucketlayout.WaitForGroups(ctx, cl, p, func(c *bucketlayout.GroupChange, err error) {
		if err != nil {
			once("waiting for any node to respond")
			return
		}
		if current := c.Stage + layout.GroupList(c.Groups); current != stage {
			stage, due = current, time.Time{}
			clear(reported)
		}
		if advance != nil {
			advance(topology.StageFraction(c))
		} else if time.Now().After(due) {
			due = time.Now().Add(progressInterval)
			once(stageText(c))
		}
		for _, text := range obstacles(c) {
			once(text)
		}
	})
	if err == nil {
		warnOfDamage(ctx, a, cl)
	}
	return err
}

// WaitForGroups waits for a change of groups. It reports the progress and each new obstacle on standard error.
func WaitForGroups(ctx context.Context, a *command.App, cl *client.Client, p *report.GroupPlan) error {
	if err := FollowGroups(ctx, a, cl, p, nil); err != nil || a.JSON {
		return err
	}
	if p.Automatic {
		return a.Line("%s has %s", subjectOf(p.Bucket), goalOf(p.Bucket, p.Erasure, p.Target))
	}
	if p.Erasure != "" {
		return a.Line("bucket %s has %s", p.Bucket, layout.DescribeErasure(p.Erasure, p.Target))
	}
	return a.Line("%s are %s", groupsLabel(p.Bucket), layout.GroupList(p.Target))
}
