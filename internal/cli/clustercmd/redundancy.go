package clustercmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/display"
	"github.com/foci-store/foci/internal/buckets/bucketlayout"
	"github.com/foci-store/foci/internal/cli/bucketcmd"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cluster/capacity"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/report"
)

const redundancyHelp = `Change the redundancy of new and existing buckets and file systems. Give a number of replicas, or an
erasure code such as 4+2. Without an argument, show each choice with its usable space and the failures
that it tolerates.

The command checks that the conversion fits, and then converts the buckets while reads and writes
continue. It skips the buckets that have their own number of replicas or their own groups. If the
command is interrupted, run it again.

Foci never gives up more than a tenth of the usable space by itself to tolerate more failures. --spread
accepts that cost, and so does setting a redundancy.

  # Show the choices
  foci redundancy
  # See what a code for six disks would give
  foci redundancy 4+2 --dry-run
  # Keep three copies, one on each of three machines
  foci redundancy 3
  # Give up space to survive the loss of a machine
  foci redundancy --spread`

func redundancyCommand(a *command.App) *cobra.Command {
	r := command.Remote{TimeoutPerOperation: true}
	c := &cobra.Command{
		Use: "redundancy [REPLICAS|CODE]", Short: "Show or change the replicas or erasure code of all data", Long: redundancyHelp,
	}
	change := redundancyChange{a: a, remote: &r}
	c.Flags().BoolVar(&change.isConfirmed, "yes", false, "skip the confirmation prompt")
	c.Flags().BoolVar(&change.isDryRun, "dry-run", false, "show the effect, and change nothing")
	spreads := c.Flags().Bool("spread", false, "raise the tolerance as far as the hardware allows, even if that costs space")
	c.RunE = func(c *cobra.Command, args []string) (err error) {
		if len(args) > 0 {
			if change.to, err = capacity.ParseRedundancy(args[0]); err != nil {
				return command.Usage(err)
			}
		}
		return r.WithClient(c.Context(), func(ctx context.Context, cl *client.Client) error {
			change.cl = cl
			if !change.layout().IsAutomatic() {
				return &foci.Error{Kind: foci.Invalid, Msg: "the cluster has groups", Fix: "use foci layout groups and foci bucket set, or switch with foci layout placement automatic"}
			}
			s, err := change.gatherFacts(ctx)
			switch {
			case err != nil:
				return err
			case len(args) > 0:
				return change.run(ctx, s)
			case *spreads:
				return change.spread(ctx, s)
			}
			bucketcmd.ExplainForbidden(ctx, a, change.cl)
			return s.show(a)
		})
	}
	r.Add(a, c)
	return c
}

// redundancyFacts holds the facts on which the choices depend.
type redundancyFacts struct {
	*capacity.Cluster
	present capacity.Choice
}

func (c *redundancyChange) gatherFacts(ctx context.Context) (s *redundancyFacts, err error) {
	ctx, cancel := context.WithTimeout(ctx, c.remote.Timeout)
	defer cancel()
	l := c.layout() // A later layout could give ranges to a backend that the reports show as still opening.
	nodes, err := peer.Nodes(ctx, c.cl)
	if err != nil {
		return nil, err
	}
	buckets, _ := bucketlayout.Redundancies(ctx, c.cl.Session(client.SessionOptions{})) // Without the right to list the buckets, all data counts as one bucket.
	s = &redundancyFacts{Cluster: topology.Capacity(l, nodes, buckets)}
	s.present, err = s.Present()
	return s, err
}

// compare returns the end of a sentence, which describes the usable space and the risks of a choice.
func (s *redundancyFacts) compare(c *capacity.Choice) (text string) {
	if s.IsMeasured() {
		text = fmt.Sprintf("; the usable space goes from %v to %v", display.Size(s.present.Usable), display.Size(c.Usable))
	}
	before, after := s.present.Tolerance, c.Tolerance
	fewer := func(unit string, before, after int) string {
		return fmt.Sprintf("the data then survives the loss of %s instead of %d", display.Plural(after, unit), before)
	}
	for _, risk := range []struct {
		applies bool
		text    string
	}{
		{after.DataDisks == 0, "one failed disk then loses data"},
		{after.DataDisks == 1, "two failed disks then lose data"},
		{after.DataDisks > 0 && after.Disks == 0, "one failed disk then stops reads and writes"},
		{after.DataMachines == 0 && before.DataMachines > 0, "the loss of one machine then loses data"},
		{after.DataMachines > 0 && after.Machines == 0 && before.Machines > 0, "the outage of one machine then stops reads and writes"},
		{after.DataZones == 0 && before.DataZones > 0 && after.ZonesKnown, "the loss of one zone then loses data"},
		{after.DataZones > 0 && after.Zones == 0 && before.Zones > 0 && after.ZonesKnown, "the outage of one zone then stops reads and writes"},
		{after.DataDisks > 1 && after.DataDisks < before.DataDisks, fewer("disk", before.DataDisks, after.DataDisks)},
		{after.DataMachines > 0 && after.DataMachines < before.DataMachines, fewer("machine", before.DataMachines, after.DataMachines)},
		{after.DataZones > 0 && after.DataZones < before.DataZones && after.ZonesKnown, fewer("zone", before.DataZones, after.DataZones)},
	} {
		if risk.applies {
			text += "; " + risk.text
		}
	}
	return text
}

// redundancyReport is the JSON output of foci redundancy without an argument.
type redundancyReport struct {
	Redundancy string             `json:"redundancy"`
	Suited     string             `json:"suited"`
	Choices    []redundancyChoice `json:"choices,omitempty"`
}

type redundancyChoice struct {
	Redundancy string           `json:"redundancy"`
	Usable     int64            `json:"usable_bytes"`
	Tolerance  report.Tolerance `json:"tolerance"`
	Fits       bool             `json:"fits"`
	Lacks      int64            `json:"lacks_bytes,omitempty"`
}

func reportOf(c *capacity.Choice) redundancyChoice {
	return redundancyChoice{c.String(), c.Usable, report.Tolerance(c.Tolerance), c.Lacks == 0, c.Lacks}
}

func (c *redundancyChoice) row(isPresent bool) []string {
	t, fits := c.Tolerance, "fits"
	failures := func(disks, machines, zones int) string {
		text := display.Plural(disks, "disk") + ", " + display.Plural(machines, "machine")
		if t.ZonesKnown {
			text += ", " + display.Plural(zones, "zone")
		}
		return text
	}
	if isPresent {
		fits = "in use"
	} else if !c.Fits {
		fits = fmt.Sprintf("a disk lacks %v", display.Size(c.Lacks))
	}
	return []string{c.Redundancy, display.Size(c.Usable).String(), failures(t.Disks, t.Machines, t.Zones), failures(t.DataDisks, t.DataMachines, t.DataZones), fits}
}

// show lists the present redundancy, the recommended redundancy, and the common choices for which the cluster has
// enough disks.
func (s *redundancyFacts) show(a *command.App) error {
	now := s.present.String()
	report, line := redundancyReport{Redundancy: now, Suited: now, Choices: []redundancyChoice{reportOf(&s.present)}}, "the default is "+s.present.Describe()
	candidates := capacity.Common()
	if advice := s.Advise(); advice != nil {
		candidates, line = append(candidates, advice.Redundancy), line+"; "+advice.String()
		if advice.Lacks == 0 {
			report.Suited = advice.Redundancy.String()
		}
	}
	if s.Outage != "" {
		line += "; no conversion can start until " + s.Outage + " takes writes"
	}
	for _, r := range candidates {
		if slices.ContainsFunc(report.Choices, func(c redundancyChoice) bool { return c.Redundancy == r.String() }) || cmp.Or(r.Code.Shards(), r.Replicas) > len(s.Disks) {
			continue
		}
		if choice, err := s.Try(r); err == nil {
			report.Choices = append(report.Choices, reportOf(&choice))
		}
	}
	return a.Print(report, func() error {
		var rows [][]string
		for i := range report.Choices {
			rows = append(rows, report.Choices[i].row(i == 0))
		}
		return cmp.Or(a.Line("%s", line), a.Table("CHOICE USABLE SERVES-THROUGH KEEPS-DATA-THROUGH CONVERSION", rows))
	})
}

func (c *redundancyChange) run(ctx context.Context, s *redundancyFacts) error {
	effect, err := c.check(ctx, s)
	if foci.KindOf(err) == foci.TooLarge && !c.isDryRun { // An interrupted conversion leaves garbage behind.
		if err = c.compact(ctx); err == nil {
			s, err = c.gatherFacts(ctx)
		}
		if err == nil {
			effect, err = c.check(ctx, s)
		}
	}
	if err != nil {
		return err
	} else if c.isDryRun {
		return c.report(effect)
	}
	if err := c.a.Consent(ctx, c.isConfirmed, effect); err != nil {
		return err
	}
	if err := c.convert(ctx); err != nil {
		return err
	}
	return c.report("")
}

// spread trades usable space for a higher fault tolerance, as foci status suggests.
func (c *redundancyChange) spread(ctx context.Context, s *redundancyFacts) error {
	t := s.Trade()
	if t == nil {
		return c.report("giving up space would not raise the fault tolerance, so nothing changes")
	}
	effect := fmt.Sprintf("this spreads the data to %s; the usable space goes from %v to %v", t.Benefit, display.Size(t.Before), display.Size(t.After))
	switch {
	case !t.Fits:
		return &foci.Error{Kind: foci.TooLarge, Msg: "too little space: the data does not fit in " + display.Size(t.After).String(), Fix: "add disks, or delete data"}
	case c.isDryRun:
		return c.report(effect)
	}
	if err := c.a.Consent(ctx, c.isConfirmed, effect); err != nil {
		return err
	}
	if err := c.setReplicas(ctx, c.layout().Automatic.Replicas, true); err != nil {
		return err
	}
	return c.report("the data moves in the background; follow it with foci layout placement --wait")
}

// report prints the effect of a change. If effect is empty, it prints the cluster's default redundancy.
func (c *redundancyChange) report(effect string) error {
	now := capacity.RedundancyOf(c.layout().Layout)
	return c.a.Print(map[string]string{"redundancy": now.String(), "suited": now.String(), "effect": effect}, func() error {
		return c.a.Line("%s", cmp.Or(effect, "the default is "+now.Describe()))
	})
}
