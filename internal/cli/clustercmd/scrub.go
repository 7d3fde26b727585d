package clustercmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/server/settings"
)

func scrubCommand(a *command.App) *cobra.Command {
	var s taskFlags
	c := &cobra.Command{
		Use:   "scrub",
		Short: "Verify all stored data and list corrupt records",
		Long: `Ask every node to read all its data now, and to verify the checksums. Nodes also scrub automatically
every 14 days. A scrub uses the disk time that clients leave, and continues after this command exits.

The command lists the records that are known to be bad. The other replicas serve those records
meanwhile. If an index is inconsistent, restart its node to rebuild the index.

The exit status is 1 if anything is corrupt, if a node does not report, or if a disk cannot be scrubbed.
Except with --status, the command needs an administrator credential.

  # Start a scrub on all nodes
  foci scrub
  # Show progress and bad records without starting a scrub
  foci scrub --status
  # Start a scrub and wait until it finishes
  foci scrub --wait
  # Print one JSON object per node
  foci scrub --status --json`,
		RunE: func(c *cobra.Command, _ []string) error {
			return s.withClient(c, func(ctx context.Context, cl *client.Client) error { return runScrub(ctx, a, cl, &s) })
		},
	}
	s.addTask(a, c, "show progress and bad records without starting a scrub", "wait until the scrub finishes")
	return c
}

// scrubs holds the scrub reports of all nodes.
type scrubs = []peer.ProcessStatus[[]report.ScrubReport]

func runScrub(ctx context.Context, a *command.App, c *client.Client, s *taskFlags) error {
	t := task[report.ScrubReport]{client: c, requestReports: topology.Scrubs, run: scrubRun, add: addScrub}
	all, err := t.follow(ctx, s)
	if err != nil {
		return err
	}
	t.names = readDiskNames(ctx, a, c)
	var bad [][]string
	err = t.print(a, all, "NODE GROUP PASS STATE READ OF RECORDS BAD LIMIT/S LAST NEXT", func(node string, r *report.ScrubReport) []string {
		warnAboutScrub(a, t.names.place(node, r.Backend, r.Group), r)
		name := t.names.cell(r.Backend, r.Group)
		bad = append(bad, badRows(node, name, r)...)
		return scrubRow(node, name, r)
	})
	if err == nil && len(bad) > 0 {
		err = errors.Join(a.Line(""), a.Table(t.names.header("NODE GROUP SEGMENT OFFSET VERSION FOUND OBJECT"), bad))
	}
	if err != nil {
		return err
	}
	if err := corruptionError(all); err != nil {
		return err
	}
	if err := t.incompleteError(all); err != nil {
		return err
	}
	if s.wait && !a.JSON {
		a.Message("%s", scrubResult(all))
	}
	return nil
}

// scrubResult describes a scrub that every backend has finished, and that has left no corrupt record.
func scrubResult(all scrubs) string {
	var found uint64
	for i := range all {
		for _, r := range *all[i].Is {
			found += r.Found
		}
	}
	if found > 0 {
		return fmt.Sprintf("the scrub has finished, and found %d corrupt records; none of them remains corrupt", found)
	}
	return "the scrub has finished, and found no corrupt record"
}

func scrubRun(r *report.ScrubReport) taskRun {
	return taskRun{backend: r.Backend, requested: r.Asked, ended: r.Ended, errorText: &r.Error}
}

// addScrub adds a backend's report to its disk's sum. Counts are added. The disk gets the lowest pass number and the
// earliest times of its backends.
func addScrub(sum, r *report.ScrubReport) {
	if sum.Phase == "idle" || sum.Phase == "" {
		sum.Phase = cmp.Or(r.Phase, sum.Phase)
	}
	sum.Error, sum.IndexWrong = cmp.Or(sum.Error, r.Error), cmp.Or(sum.IndexWrong, r.IndexWrong)
	sum.Asked, sum.Late = sum.Asked || r.Asked, sum.Late || r.Late
	sum.Pass, sum.Limit = min(sum.Pass, r.Pass), max(sum.Limit, r.Limit)
	sum.Ended, sum.Next = earlier(sum.Ended, r.Ended), earlier(sum.Next, r.Next)
	sum.Bad = slices.Concat(sum.Bad, r.Bad)
	sum.MoreBad += r.MoreBad
	sum.Done += r.Done
	sum.Total += r.Total
	sum.Records += r.Records
}

// warnAboutScrub prints the problems in a report that are not about individual records.
func warnAboutScrub(a *command.App, place string, r *report.ScrubReport) {
	for _, why := range []string{r.Error, r.IndexWrong} {
		if why != "" {
			a.Message("%s: %s", place, why)
		}
	}
	if r.Late {
		a.Message("%s: the scrub is late: %s", place, lateScrubAdvice(r))
	}
}

func lateScrubAdvice(r *report.ScrubReport) string {
	if r.Limit == 0 {
		return "reduce the load on the disk, or increase scrub.every in foci.toml"
	}
	return "the limit is " + settings.Size(r.Limit).String() + " per second: increase scrub.rate or scrub.every in foci.toml"
}

func scrubRow(node, name string, r *report.ScrubReport) []string {
	state := r.Phase
	if r.Asked && state == "idle" {
		state = "requested"
	}
	limit := "-"
	if r.Limit > 0 {
		limit = settings.Size(r.Limit).String()
	}
	return []string{
		node, name, strconv.FormatUint(r.Pass, 10), state, settings.Size(r.Done).String(), settings.Size(r.Total).String(),
		strconv.FormatUint(r.Records, 10), strconv.FormatUint(uint64(len(r.Bad))+r.MoreBad, 10), limit,
		orDash(r.Ended), orDash(r.Next),
	}
}

func orDash(t time.Time) string {
	if t.IsZero() {
		return "-"
	}
	return command.FormatTime(t)
}

// shortID is the number of digits of an object ID that a table shows.
const shortID = 16

// objectOf names the object of a bad record. It falls back on the object's ID if the node could not read the name.
func objectOf(b *report.BadRecord) string {
	switch {
	case b.Key != "":
		return b.Bucket + "/" + b.Key
	case b.ID == "":
		return "-"
	}
	id := "ID " + b.ID[:min(len(b.ID), shortID)]
	if b.Bucket != "" {
		return id + " in " + b.Bucket
	}
	return id
}

func badRows(node, name string, r *report.ScrubReport) (rows [][]string) {
	for i := range r.Bad {
		b := &r.Bad[i]
		offset := strconv.FormatUint(uint64(b.Offset), 10)
		if b.Offset == 0 {
			offset = "all"
		}
		rows = append(rows, []string{node, name, strconv.FormatUint(b.Segment, 10), offset, cmp.Or(b.Version, "-"), command.FormatTime(b.Seen), objectOf(b)})
	}
	if r.MoreBad > 0 {
		rows = append(rows, []string{node, name, fmt.Sprintf("and %d more", r.MoreBad)})
	}
	return rows
}

// corruptionError returns an error if any report has a bad record or an inconsistent index.
func corruptionError(all scrubs) error {
	bad := uint64(0)
	for i := range all {
		if all[i].Is == nil {
			continue
		}
		for _, r := range *all[i].Is {
			if bad += uint64(len(r.Bad)) + r.MoreBad; r.IndexWrong != "" {
				return foci.Errorf(foci.Corrupt, "a disk's index does not match its log: restart the disk's node to rebuild the index")
			}
		}
	}
	if bad > 0 {
		return foci.Errorf(foci.Corrupt, "%d records are corrupt", bad)
	}
	return nil
}
