package clustercmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/display"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/core/healing"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/report"
)

const placementHelp = `Show or change who places the data. With automatic placement, you name disks, and Foci spreads the
data over them by their sizes, machines and zones. With manual placement, you give each backend a
group and a weight.

The switch to automatic placement makes each backend a disk, keeps the number of replicas, and turns
healing on. Foci then moves data in the background. A bucket that has groups of its own stays on
their disks; repeat the switch after you have moved such a bucket to the default groups. The switch
back leaves the data where it is. A switch needs an administrator credential.

  # Show the placement, and how much data has yet to move
  foci layout placement
  # Wait until no data has to move
  foci layout placement --wait
  # Preview the switch
  foci layout placement automatic --dry-run
  # Switch, and wait until the data has moved
  foci layout placement automatic --yes --wait`

func layoutPlacement(a *command.App) *cobra.Command {
	s := &changeFlags{Remote: command.Remote{TimeoutPerOperation: true}}
	c := &cobra.Command{
		Use:       "placement [automatic|manual]",
		Short:     "Show the state of automatic placement, or switch it on or off",
		Long:      placementHelp,
		ValidArgs: []string{topology.PlacementAutomatic, topology.PlacementManual},
		Args:      command.UsageArgs(cobra.MatchAll(cobra.MaximumNArgs(1), cobra.OnlyValidArgs)),
	}
	c.RunE = func(c *cobra.Command, args []string) error {
		if len(args) == 0 && (s.dry || s.yes) {
			return command.Usagef("--dry-run and --yes apply to a switch: add automatic or manual")
		}
		return s.WithClient(c.Context(), func(ctx context.Context, cl *client.Client) error {
			l, err := fetchLayout(ctx, &s.Remote, cl)
			if err != nil {
				return err
			}
			if len(args) == 0 || args[0] == topology.PlacementManual && !l.Automatic {
				return showPlacement(ctx, a, cl, s, l)
			}
			return changeLayout(ctx, a, cl, s, l, switchRequest(a, l, args[0]))
		})
	}
	s.add(a, c)
	return c
}

func switchRequest(a *command.App, l *topology.LayoutStatus, placement string) *topology.Request {
	q := &topology.Request{LayoutChange: topology.LayoutChange{Placement: placement, Why: command.Invocation()}}
	if placement == topology.PlacementAutomatic {
		q.Warning = "this lets Foci move data between the disks, and turns healing on"
		return q
	}
	q.Warning = "this leaves the choice of groups and weights to you; while a disk holds several groups, most removals and new weights are refused"
	for _, d := range l.Disks() {
		if d.Disk == d.ID && d.Healing == "" && shareOfDisk(l, d.ID) == 0 {
			a.Message("disk %s of node %s stores nothing, so it leaves the layout", d.ID.Short(), d.Name)
		}
	}
	return q
}

// placementState is the JSON output of foci layout placement.
type placementState struct {
	Placement string                      `json:"placement"`
	Replicas  int                         `json:"replicas"`
	Progress  *topology.PlacementProgress `json:"progress,omitempty"` // Progress is nil in a manual cluster, and if no keeper responds.
	Waits     []topology.HealingWait      `json:"waits"`

	layout *topology.LayoutStatus
}

// fetchPlacement returns the state of the placement. It fetches the layout after the progress.
func fetchPlacement(ctx context.Context, r *command.Remote, cl *client.Client) (*placementState, error) {
	ctx, cancel := context.WithTimeout(ctx, r.Timeout)
	defer cancel()
	h, err := topology.Healing(ctx, cl)
	if err != nil {
		return nil, err
	}
	l, err := topology.Layout(ctx, cl)
	if err != nil {
		return nil, err
	}
	p := &placementState{Placement: topology.PlacementManual, Replicas: len(l.DefaultGroups), Waits: []topology.HealingWait{}, layout: l}
	if !l.Automatic {
		return p, nil
	}
	p.Placement, p.Progress = topology.PlacementAutomatic, h.Placement
	// The placement does not wait for a disk whose data has been rebuilt.
	p.Waits = slices.DeleteFunc(h.Waits, func(w topology.HealingWait) bool { return healing.Reason(w.Reason) == healing.NoDisk })
	if h.Error != "" {
		p.Waits = append(p.Waits, topology.HealingWait{Reason: string(healing.Refused), Why: h.Error})
	}
	return p, nil
}

func (p *placementState) progressText() string {
	switch {
	case p.Progress == nil:
		return "no keeper has reported the progress"
	case p.Progress.Final:
		return "all data is in its place"
	}
	return fmt.Sprintf("about %v left to move, %s running", display.Size(p.Progress.BytesLeft), display.Plural(len(p.layout.Moves)+len(p.layout.Changes()), "move"))
}

// obstacle returns the first problem that blocks the placement and that only an operator can resolve, or nil. It
// returns nil while moves are running, because a move may resolve the problem, for example by freeing space.
func (p *placementState) obstacle() *topology.HealingWait {
	isMoving := slices.ContainsFunc(p.layout.Moves, func(m report.MoveReport) bool { return !m.Stuck && m.Why == "" })
	if isMoving {
		return nil
	}
	for _, w := range p.Waits {
		if !healing.Reason(w.Reason).EndsByItself() {
			return &w
		}
	}
	return nil
}

// delays describes the reasons for waiting and the stuck moves.
func (p *placementState) delays() (texts []string) {
	for _, w := range p.Waits {
		if healing.Reason(w.Reason) == healing.Busy {
			continue
		}
		if w.Remedy != "" {
			w.Why += "; " + w.Remedy
		}
		texts = append(texts, w.Why)
	}
	for _, m := range p.layout.Moves {
		if m.Stuck {
			texts = append(texts, "a move to node "+m.Node+" is blocked: "+m.Why)
		}
	}
	return texts
}

func showPlacement(ctx context.Context, a *command.App, cl *client.Client, s *changeFlags, l *topology.LayoutStatus) error {
	if s.wait && l.Automatic {
		if err := awaitPlacement(ctx, a, cl, &s.Remote, l.Epoch); err != nil {
			return err
		}
	} else if s.wait && len(l.Moves) > 0 {
		running := &topology.LayoutPlan{Epoch: l.Epoch}
		for _, m := range l.Moves {
			running.Transfers = append(running.Transfers, topology.Transfer{To: m.Backend})
		}
		if err := awaitMoves(ctx, a, cl, s, running, new(topology.Request)); err != nil {
			return err
		}
	}
	p, err := fetchPlacement(ctx, &s.Remote, cl)
	if err != nil {
		return err
	}
	return a.Print(p, func() error {
		if !p.layout.Automatic {
			return a.Line("the placement is manual; preview the switch with foci layout placement automatic --dry-run")
		}
		err := a.Line("the placement is automatic, with %s by default; %s", display.Plural(p.Replicas, "replica"), p.progressText())
		for _, text := range p.delays() {
			a.Message("%s", text)
		}
		return err
	})
}

const (
	// placementPatience is how long an obstacle must last before a command stops waiting. The obstacles that a node's
	// restart causes end sooner.
	placementPatience = 30 * time.Second
	// placementReport is the time between two messages about the progress.
	placementReport = 15 * time.Second
)

// awaitPlacement waits until the placement is final in a layout of at least the given epoch.
func awaitPlacement(ctx context.Context, a *command.App, cl *client.Client, r *command.Remote, epoch foci.Epoch) error {
	unblockedAt, reportedAt := time.Now(), time.Now()
	var reported []string
	for ; ; wait.For(ctx, pollInterval) {
		p, err := fetchPlacement(ctx, r, cl)
		switch {
		case ctx.Err() != nil:
			return foci.Errorf(foci.Canceled, "the command was stopped: %w; the moves continue in the background: see foci layout placement", context.Cause(ctx))
		case err != nil && !isTransient(err):
			return err
		case err != nil, p.layout.Epoch < epoch:
			continue
		case !p.layout.Automatic:
			return foci.Errorf(foci.Canceled, "an administrator has switched the cluster to manual placement, so the moves have ended")
		case p.Progress != nil && p.Progress.Final && p.Progress.Epoch >= epoch:
			return nil
		}
		switch w := p.obstacle(); {
		case w == nil:
			unblockedAt = time.Now()
		case time.Since(unblockedAt) > placementPatience, healing.Reason(w.Reason) == healing.Disabled && p.Progress != nil && p.Progress.Epoch >= epoch:
			return &foci.Error{
				Kind: foci.PreconditionFailed, Msg: "the placement cannot finish: " + w.Why,
				Fix: cmp.Or(w.Remedy, "run foci doctor") + "; the moves then continue, and foci layout placement --wait waits for them",
			}
		}
		if time.Since(reportedAt) < placementReport {
			continue
		}
		texts := append(p.delays(), p.progressText())
		for _, text := range texts {
			if !slices.Contains(reported, text) {
				a.Message("%s", text)
			}
		}
		reported, reportedAt = texts, time.Now()
	}
}
