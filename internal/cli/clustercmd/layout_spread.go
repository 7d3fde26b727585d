package clustercmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/display"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/report"
)

const spreadHelp = `Move nodes to other groups, so that each machine holds as few replicas or shards of an object as
possible. If the nodes report enough zones, the command separates the zones instead.

Each node first drains into the rest of its group, which needs room for the data. The node then takes
its share of the new group. Objects stay readable and writable, and no step lowers the redundancy.

The nodes continue if the command is interrupted. Repeat the command to wait for them, or to begin the
moves that had to wait. The command needs an administrator credential, and all nodes must be up.

  # Show which nodes would move, and the effect
  foci layout spread --dry-run
  # Move the nodes, and wait until they have their new data
  foci layout spread --yes --wait`

func layoutSpread(a *command.App) *cobra.Command {
	s := &spreader{a: a, changeFlags: changeFlags{Remote: command.Remote{TimeoutPerOperation: true}}}
	c := &cobra.Command{
		Use:   "spread",
		Short: "Move nodes to other groups, so that the buckets survive the loss of a machine",
		Long:  spreadHelp,
		RunE:  func(c *cobra.Command, _ []string) error { return s.WithClient(c.Context(), s.run) },
	}
	s.add(a, c)
	return c
}

// spreader runs foci layout spread.
type spreader struct {
	changeFlags
	a     *command.App
	cl    *client.Client
	epoch foci.Epoch // epoch identifies the newest layout that the command has read or created.
}

// spreadPlan is the JSON output of foci layout spread.
type spreadPlan struct {
	Moves   []topology.NodeMove  `json:"moves"`
	Running bool                 `json:"running,omitempty"` // Running reports that earlier moves are unfinished.
	Drain   *topology.LayoutPlan `json:"drain,omitempty"`
}

func (s *spreader) run(ctx context.Context, cl *client.Client) error {
	s.cl = cl
	for {
		isDone, err := s.step(ctx)
		if s.isOutdated(ctx, err) {
			continue
		}
		if isDone || err != nil || s.dry || !s.wait {
			return err
		}
		if err := s.await(ctx); err != nil {
			return err
		}
	}
}

// isOutdated reports whether a step has failed because the layout has changed meanwhile, for example by the replacement of a keeper.
func (s *spreader) isOutdated(ctx context.Context, err error) bool {
	if foci.KindOf(err) != foci.PreconditionFailed {
		return false
	}
	_, l, err := s.layout(ctx)
	return err == nil && l.Epoch > s.epoch
}

// layout returns the current layout, which includes the command's own changes.
func (s *spreader) layout(ctx context.Context) (*topology.LayoutStatus, *layout.Snapshot, error) {
	status, err := fetchLayout(ctx, &s.Remote, s.cl)
	if err != nil {
		return nil, nil, err
	}
	p := peer.Of(s.cl)
	if err := p.AwaitLayout(ctx, max(status.Epoch, s.epoch), p.Now()+s.Timeout); err != nil {
		return nil, nil, err
	}
	return status, p.Layout(), nil
}

// step begins the moves that can begin, and reports whether nothing is left to do.
func (s *spreader) step(ctx context.Context) (isDone bool, err error) {
	status, l, err := s.layout(ctx)
	if err != nil {
		return false, err
	}
	s.epoch = l.Epoch
	if l.IsAutomatic() {
		return false, &foci.Error{
			Kind: foci.Invalid, Msg: "the cluster is automatic, and spreads its data over the machines by itself",
			Fix: "wait with foci layout placement --wait; move a manual backend with foci backend add and foci backend remove",
		}
	}
	stopped := topology.StoppedDrains(l)
	if len(l.Moves) > 0 && len(l.Reservations()) == 0 && !s.wait && !s.dry {
		return false, &foci.Error{Kind: foci.PreconditionFailed, Msg: "data is still moving, so no node can change its group yet", Fix: "repeat the command with --wait"}
	}
	if len(stopped) == 0 && len(l.Reservations())+len(l.Moves) > 0 {
		return false, s.a.Print(spreadPlan{Moves: []topology.NodeMove{}, Running: true}, func() error {
			return s.a.Line("data is still moving, and further nodes can move only afterwards; foci layout show reports the progress")
		})
	}
	limited, cancel := context.WithTimeout(ctx, s.Timeout)
	defer cancel()
	nodes, err := peer.Nodes(limited, s.cl)
	if err != nil {
		return false, err
	}
	if err := topology.CheckSpreadable(l, nodes); err != nil {
		return false, err
	}
	if len(stopped) > 0 {
		q := &topology.Request{LayoutChange: topology.LayoutChange{Remove: stopped, IfEpoch: l.Epoch}}
		q.Warning = "this resumes the drain of " + display.Plural(len(stopped), "backend")
		return false, s.begin(ctx, status, q, []topology.NodeMove{})
	}
	moves := topology.PlanSpread(l, topology.PlacesOf(nodes))
	if len(moves) == 0 {
		return true, s.a.Print(spreadPlan{Moves: moves}, func() error {
			return s.a.Line("no node has to move: the groups are spread over the machines as far as possible")
		})
	}
	if err := topology.CheckOrder(moves); err != nil {
		return false, err
	}
	q, err := topology.SpreadRequest(l, nodes, moves)
	if err != nil {
		return false, err
	}
	q.Warning = "this moves " + display.Plural(len(moves), "node") + " to other groups, and deletes their old backends' files once the data is on other nodes"
	return false, s.begin(ctx, status, q, moves)
}

// begin previews a drain, and starts it after the confirmation.
func (s *spreader) begin(ctx context.Context, l *topology.LayoutStatus, q *topology.Request, moves []topology.NodeMove) error {
	q.Why = command.Invocation()
	plan, err := s.preview(ctx, q)
	if err != nil {
		return err
	}
	err = s.a.Print(spreadPlan{Moves: moves, Drain: plan}, func() error { return printSpread(s.a, l, moves, plan) })
	switch {
	case err != nil:
		return err
	case plan.Impact != nil && !plan.Impact.Fits:
		return &foci.Error{Kind: foci.TooLarge, Msg: "the remaining nodes of a group have too little room for its data", Fix: "free some space or add disks, and repeat the command"}
	case s.dry:
		return nil
	case !s.yes && !s.a.Interactive():
		return command.Usagef("%s: pass --yes to confirm", q.Warning)
	case !s.yes:
		if err := s.a.Confirm(ctx, q.Warning); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, s.Timeout)
	defer cancel()
	done, err := topology.ChangeLayout(ctx, s.cl, &q.LayoutChange)
	if err != nil {
		return err
	}
	s.epoch, s.yes = done.Epoch, true // The user's confirmation also applies to the moves that begin later.
	if !s.wait && slices.ContainsFunc(moves, func(m topology.NodeMove) bool { return m.Later }) {
		s.a.Message("some moves have to wait for the others: repeat the command with --wait")
	}
	return nil
}

// preview plans the change on each node whose data moves, because only that node knows whether its settings allow the
// move. The node of the first new backend serves the request.
func (s *spreader) preview(ctx context.Context, q *topology.Request) (plan *topology.LayoutPlan, err error) {
	for i := range max(1, len(q.AddBackends)) {
		if i > 0 && q.AddBackends[i].Node == q.AddBackends[i-1].Node {
			continue
		}
		change := q.LayoutChange
		change.AddBackends = append([]topology.NewBackend{}, q.AddBackends[i:]...)
		change.AddBackends = append(change.AddBackends, q.AddBackends[:i]...)
		limited, cancel := context.WithTimeout(ctx, s.Timeout)
		plan, err = topology.PlanLayout(limited, s.cl, &change)
		cancel()
		if err != nil {
			return nil, err
		}
	}
	return plan, nil
}

func printSpread(a *command.App, l *topology.LayoutStatus, moves []topology.NodeMove, drain *topology.LayoutPlan) error {
	var rows [][]string
	for _, m := range moves {
		when := "now"
		if m.Later {
			when = "after the others"
		}
		rows = append(rows, []string{m.Name, m.Machine, cmp.Or(m.Zone, "-"), strconv.Itoa(int(m.From)), strconv.Itoa(int(m.To)), when})
	}
	if len(rows) > 0 {
		if err := a.Table("NODE MACHINE ZONE FROM TO WHEN", rows); err != nil {
			return err
		}
		if err := a.Line(""); err != nil {
			return err
		}
	}
	return printPlan(a, l, drain, "will drain first")
}

// await waits until no data moves and no reservation is left, or until a drain has been canceled.
func (s *spreader) await(ctx context.Context) error {
	remindAt, isStuck := time.Now().Add(time.Minute), false
	for {
		status, l, err := s.layout(ctx)
		switch {
		case ctx.Err() != nil:
			return foci.Errorf(foci.Canceled, "the command was stopped: %w; the nodes continue in the background: repeat the command to wait for them", context.Cause(ctx))
		case err != nil && !isTransient(err):
			return err
		case err != nil:
		case len(l.Reservations())+len(l.Moves) == 0:
			return nil
		case len(topology.StoppedDrains(l)) > 0:
			return &foci.Error{Kind: foci.Canceled, Msg: "an administrator has canceled a drain", Fix: "repeat the command to resume the drain"}
		default:
			if i := slices.IndexFunc(status.Moves, func(m report.MoveReport) bool { return m.Stuck }); i >= 0 && !isStuck {
				isStuck = true
				warnAboutMove(s.a, status.Moves[i].Node, &status.Moves[i])
			}
			if time.Now().After(remindAt) {
				remindAt = time.Now().Add(time.Minute)
				s.a.Message("%s", spreadProgress(l))
			}
		}
		wait.For(ctx, pollInterval)
	}
}

func spreadProgress(l *layout.Snapshot) string {
	if r := l.Reservations(); len(l.Moves) == 0 {
		return fmt.Sprintf("node %s has not joined group %d yet; its log says why", l.NodeName(r[0].Node), r[0].Target)
	}
	return fmt.Sprintf("data is moving to %s; waiting for %s to join a group", display.Plural(len(l.Moves), "backend"), display.Plural(len(l.Reservations()), "disk"))
}
