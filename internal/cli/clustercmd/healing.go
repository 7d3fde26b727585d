package clustercmd

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/operate/doctor"
	"github.com/foci-store/foci/internal/operate/topology"
)

// shownActions is the number of recent actions that foci healing prints as a table.
const shownActions = 10

func healingCommand(a *command.App) *cobra.Command {
	c := a.QueryCommand(&cobra.Command{
		Use:   "healing",
		Short: "Show or configure the automatic rebuild of failed disks and nodes",
		Long: `Show what automatic healing is doing, why it waits, and what it has done recently. Healing rebuilds the
data of a failed disk or a dead node on other disks, and fills a blank disk. A backend passes through
these states:

  draining   its data is being rebuilt on other disks, or is moving there
  vacant     it stores nothing, and waits for its node or for a working disk
  returning  it is receiving its share of the data again

Healing is on in a new cluster. If a release before 0.6.0 created the cluster, run foci healing on.

  # Show the state
  foci healing
  # Turn healing on
  foci healing on
  # Wait four hours for a node before rebuilding its data
  foci healing set --node-delay 4h`,
	}, func(ctx context.Context, cl *client.Client) error {
		s, err := topology.Healing(ctx, cl)
		if err != nil {
			return err
		}
		return a.Print(s, func() error { return printHealing(a, s) })
	})
	c.AddCommand(healingOn(a), healingOff(a), healingSet(a))
	return c
}

func printHealing(a *command.App, s *topology.HealingStatus) error {
	if s.Error != "" {
		a.Message("healing cannot change the layout now: %s", s.Error)
	}
	err := errors.Join(printPolicy(a, s.HealingPolicy), printMaintenance(a, s.Maintenance))
	if len(s.Backends)+len(s.Waits) == 0 && s.Error == "" {
		err = errors.Join(err, a.Line("no disk or node needs healing"))
	}
	for _, w := range s.Waits {
		reason := w.Reason
		if w.Remaining > 0 {
			reason += ", " + formatRemaining(w.Remaining) + " left"
		}
		err = errors.Join(err, a.Line("waiting (%s): %s", reason, w.Why))
		if w.Remedy != "" {
			err = errors.Join(err, a.Line("  %s", w.Remedy))
		}
	}
	for _, f := range doctor.Rebuilds(s) {
		err = errors.Join(err, a.Line("%s: %s", f.Thing, f.Why))
		if !f.IsNote() {
			err = errors.Join(err, a.Line("  %s", f.Remedy))
		}
	}
	var backends, actions [][]string
	for _, b := range s.Backends {
		group := "-"
		if b.Group != 0 {
			group = strconv.Itoa(int(b.Group))
		}
		backends = append(backends, []string{b.ID.Short(), b.Node, group, b.State, b.Cause})
	}
	for _, action := range s.Actions[max(len(s.Actions)-shownActions, 0):] {
		actions = append(actions, []string{command.FormatTime(action.Time), action.What})
	}
	header := "BACKEND NODE GROUP STATE CAUSE"
	if a.HidesInternals() {
		header = "DISK NODE STATE CAUSE"
		for i := range backends {
			backends[i] = slices.Delete(backends[i], 2, 3)
		}
	}
	return errors.Join(err, a.Tables(
		command.Section{}, // The empty section puts an empty line before the first table.
		command.Section{Header: header, Rows: backends},
		command.Section{Header: "TIME ACTION", Rows: actions},
	))
}

// formatRemaining rounds a time up to whole seconds.
func formatRemaining(d time.Duration) string {
	return (d + time.Second - 1).Truncate(time.Second).String()
}

func printPolicy(a *command.App, p topology.HealingPolicy) error {
	state := "off"
	if p.Enabled {
		state = "on"
	}
	return a.Line("healing is %s: disk delay %v, node delay %v, margin %d%%", state, p.DiskDelay, p.NodeDelay, p.Margin)
}

func printMaintenance(a *command.App, all []topology.Maintenance) (err error) {
	for _, m := range all {
		err = cmp.Or(err, a.Line("%s is in maintenance for another %s", maintenanceSubject(m.Node), formatRemaining(m.Remaining)))
	}
	return err
}

// healingChangeCommand turns c into a command that applies a change to the policy. The function change builds the change.
func healingChangeCommand(a *command.App, c *cobra.Command, change func() (topology.HealingChange, error)) *cobra.Command {
	return a.RemoteCommand(c, func(c *cobra.Command, r *command.Remote, _ []string) error {
		q, err := change()
		if err != nil {
			return err
		}
		q.Why = command.Invocation()
		return r.WithClient(c.Context(), func(ctx context.Context, cl *client.Client) error {
			p, err := topology.SetHealing(ctx, cl, q)
			if err != nil {
				return err
			}
			return a.Print(p, func() error { return printPolicy(a, p) })
		})
	})
}

func healingOn(a *command.App) *cobra.Command {
	return healingChangeCommand(a, &cobra.Command{
		Use:   "on",
		Short: "Turn automatic healing on",
		Long: `Turn automatic healing on. Healing also repeats any of its moves that were ended with foci backend
cancel. This command needs an administrator credential.

A failure that has already lasted for its delay is healed at once. Healing can lose a write that was
acknowledged at level one, because such a write may have no copy outside the failed disk.

  # Turn healing on
  foci healing on`,
	}, func() (topology.HealingChange, error) { return topology.HealingChange{Enabled: new(true)}, nil })
}

func healingOff(a *command.App) *cobra.Command {
	return healingChangeCommand(a, &cobra.Command{
		Use:   "off",
		Short: "Turn automatic healing off",
		Long: `Turn automatic healing off, and cancel its moves that are still copying. Failed disks and nodes then
wait for your commands. For planned work, prefer foci maintenance start, which expires by itself.
This command needs an administrator credential.

  # Turn healing off
  foci healing off`,
	}, func() (topology.HealingChange, error) { return topology.HealingChange{Enabled: new(false)}, nil })
}

func healingSet(a *command.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "set",
		Short: "Set the delays and the margin of automatic healing",
		Long: `Set how long healing waits after a failure, and how much space it leaves free. A setting that you omit
keeps its value. A new cluster waits 10 minutes for a disk and 1 hour for a node, and has a margin of
10%. Choose a node delay that is well above your longest reboot. This command needs an administrator
credential.

  # Wait four hours for a node, and leave 15% of each disk free
  foci healing set --node-delay 4h --margin 15`,
	}
	var diskDelay, nodeDelay time.Duration
	f := c.Flags()
	command.DurationVar(f, &diskDelay, "disk-delay", 0, "how long a disk must have failed before its data is rebuilt")
	command.DurationVar(f, &nodeDelay, "node-delay", 0, "how long a node must have been down before its data is rebuilt")
	margin := f.Int("margin", 0, "`PERCENT` of each disk that healing leaves free")
	return healingChangeCommand(a, c, func() (q topology.HealingChange, _ error) {
		if f.Changed("disk-delay") {
			q.DiskDelay = &diskDelay
		}
		if f.Changed("node-delay") {
			q.NodeDelay = &nodeDelay
		}
		if f.Changed("margin") {
			q.Margin = margin
		}
		if q == (topology.HealingChange{}) {
			return q, command.Usagef("nothing to set: give --disk-delay, --node-delay or --margin")
		}
		return q, nil
	})
}
