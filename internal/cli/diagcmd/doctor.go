package diagcmd

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/bucketlayout"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/operate/doctor"
	"github.com/foci-store/foci/internal/operate/topology"
)

const doctorHelp = `Check the health of every node and the network paths between nodes. This client and every node try
all node addresses in the route tables that they use. Each finding names the affected disk, node or
bucket, and comes with a recommended step and further options. A step that deletes or gives up data
is marked. --verbose adds each finding's code, and the node's own description of the problem.
The manual's page docs/reference/findings.md lists all codes.

The exit status is 1 if there are any findings. Notes go to standard error, and do not change the
exit status. To turn a deliberate risk into a note, run foci doctor accept. Without the admin right,
the command only counts the findings about the cluster.

  # Check the cluster
  foci doctor
  # Print one JSON object per finding
  foci doctor --json`

func doctorCommand(a *command.App) *cobra.Command {
	c := a.QueryCommand(&cobra.Command{
		Use:   "doctor",
		Short: "Diagnose problems with nodes and networks, and suggest fixes",
		Long:  doctorHelp,
	}, func(ctx context.Context, cl *client.Client) error { return runDoctor(ctx, a, cl) })
	c.AddCommand(acceptCommand(a), revokeCommand(a))
	return c
}

// readTimeout keeps a bucket without a quorum from delaying the findings.
const readTimeout = 5 * time.Second

// spaceNotes returns a note for each erasure-coded bucket that might take less space with a lower --erasure-min-size.
// The default size is a valid choice, so the notes are not findings.
func spaceNotes(ctx context.Context, cl *client.Client, l *layout.Layout) (notes []string) {
	if !l.HasErasure() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	all, _ := bucketlayout.Redundancies(ctx, cl.Session(client.SessionOptions{})) // The findings report the nodes that do not respond.
	for _, name := range slices.Sorted(maps.Keys(all)) {
		b, r := cl.Bucket(name), all[name]
		if why, remedy := topology.SpaceAdvice(&b, &r); why != "" {
			notes = append(notes, why+": "+remedy)
		}
	}
	return notes
}

func runDoctor(ctx context.Context, a *command.App, cl *client.Client) error {
	o, err := doctor.Observe(ctx, cl, doctor.Options{Probe: true})
	if err != nil {
		return err
	}
	if o.LayoutErr != nil {
		return o.LayoutErr
	}
	for i := range o.Network.Reports {
		if r := &o.Network.Reports[i]; r.Is == nil {
			a.Message("node %s did not report its network paths: %s", r.Name, r.Error)
		}
	}
	d := o.Diagnose()
	for _, c := range d.Skipped {
		if c.Denied {
			a.Message("%s were not checked, because that needs an administrator's credential", c.Check)
		} else {
			a.Message("not all %s were checked: %s", c.Check, c.Reason)
		}
	}
	hidden := 0
	if peer.Of(cl).IsAdmin() {
		for _, note := range spaceNotes(ctx, cl, o.Snapshot.Layout) {
			a.Message("note: %s", note)
		}
	} else {
		hidden = d.HideClusterFindings()
	}
	for _, f := range d.Notes {
		a.Message("note: %s; %s", f.Line(), f.Remedy)
	}
	for _, f := range d.Findings {
		if err := a.Print(f, func() error { return printFinding(a, &f) }); err != nil {
			return err
		}
	}
	if hidden > 0 {
		a.Message("%s", doctor.HiddenText(hidden))
	}
	if len(d.Findings)+hidden > 0 {
		return command.ErrReported
	}
	switch {
	case a.JSON:
		return nil
	case len(o.Nodes) == 1:
		return a.Line("no problems found")
	}
	return a.Line("no problems found in %d nodes and their networks", len(o.Nodes))
}

// printFinding prints a finding with its recommended step, and then the further options.
func printFinding(a *command.App, f *doctor.Finding) error {
	err := a.Line("%s", f.Line())
	if a.Verbose {
		err = errors.Join(err, a.Line("  %s", strings.TrimSuffix(fmt.Sprintf("%s (%s): %s", f.Code, f.Severity, f.Detail), ": ")))
	}
	for i, step := range f.Steps {
		text := doctor.MarkedText(step)
		switch i {
		case 0:
			err = errors.Join(err, a.Line("  %s", text))
		case 1:
			err = errors.Join(err, a.Line("  more options:"), a.Line("    - %s", text))
		default:
			err = errors.Join(err, a.Line("    - %s", text))
		}
	}
	return err
}
