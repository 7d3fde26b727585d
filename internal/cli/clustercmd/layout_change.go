package clustercmd

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/operate/doctor"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/server/settings"
)

// changeFlags are the flags of a command that changes the layout.
type changeFlags struct {
	command.Remote
	dry, yes, wait bool
}

// layoutChangeCommand turns c into a command that changes the layout, with the flags --dry-run,
// --yes and --wait. buildRequest builds the request from the current layout.
func layoutChangeCommand(a *command.App, c *cobra.Command, buildRequest func(ctx context.Context, cl *client.Client, l *topology.LayoutStatus, args []string) (*topology.Request, error)) *cobra.Command {
	s := changeFlags{Remote: command.Remote{TimeoutPerOperation: true}}
	c.Long += `

Objects stay readable and writable while they move. On a terminal, the command asks before it lowers
the redundancy or overfills a disk. It needs an administrator credential.`
	c.RunE = func(c *cobra.Command, args []string) error {
		return s.WithClient(c.Context(), func(ctx context.Context, cl *client.Client) error {
			l, err := fetchLayout(ctx, &s.Remote, cl)
			if err != nil {
				return err
			}
			q, err := buildRequest(ctx, cl, l, args)
			if err != nil {
				return err
			}
			q.Why = command.Invocation()
			return changeLayout(ctx, a, cl, &s, l, q)
		})
	}
	s.add(a, c)
	return c
}

func (s *changeFlags) add(a *command.App, c *cobra.Command) {
	f := c.Flags()
	f.BoolVar(&s.dry, "dry-run", false, "show what would move and the effect, and change nothing")
	f.BoolVar(&s.yes, "yes", false, "skip the confirmation prompt")
	f.BoolVar(&s.wait, "wait", false, "wait until all objects have moved")
	s.Add(a, c)
}

// fetchLayout fetches the current layout within --timeout.
func fetchLayout(ctx context.Context, r *command.Remote, cl *client.Client) (*topology.LayoutStatus, error) {
	ctx, cancel := context.WithTimeout(ctx, r.Timeout)
	defer cancel()
	return topology.Layout(ctx, cl)
}

func changeLayout(ctx context.Context, a *command.App, cl *client.Client, s *changeFlags, l *topology.LayoutStatus, q *topology.Request) error {
	one := func(do func(context.Context, *client.Client, *topology.LayoutChange) (*topology.LayoutPlan, error)) (*topology.LayoutPlan, error) {
		ctx, cancel := context.WithTimeout(ctx, s.Timeout)
		defer cancel()
		return do(ctx, cl, &q.LayoutChange)
	}
	plan, err := one(topology.PlanLayout)
	// A removal always needs confirmation. Any other harmful change needs confirmation only on a terminal, so that
	// scripts keep running.
	mayAsk := !s.yes && (q.Warning != "" || a.Interactive())
	isShown := false
	switch {
	case err != nil && (s.dry || mayAsk):
		return err
	case err != nil: // No decision depends on the preview, so ignore its error and try the change.
		plan = new(topology.LayoutPlan)
	case s.dry:
		return printPlan(a, l, plan, "would move")
	case mayAsk && (q.Warning != "" || topology.NeedsConfirmation(plan.Impact)):
		if err := confirmPlan(ctx, a, l, q, plan); err != nil {
			return err
		}
		isShown = true
	}
	if l.Automatic && len(q.Remove)+len(q.RemoveNodes)+len(q.Limits) > 0 {
		q.AcceptLower = s.yes || isShown && plan.Impact != nil && plan.Impact.LowersRedundancy
	}
	done, err := one(topology.ChangeLayout)
	if err != nil {
		return err
	}
	if !isShown {
		done.Impact = withAssignedIDs(plan, done)
	}
	if done.Impact == nil && q.IsPlanned(l) {
		err = a.Print(done, func() error { return a.Line("the data moves in the background%s", a.EpochNote(done.Epoch)) })
	} else {
		err = printPlan(a, l, done, "will move in the background")
	}
	if err != nil {
		return err
	}
	for _, b := range q.AddBackends {
		if err := warnIfUnused(ctx, a, cl, s.Timeout, done.Epoch, b.Group); err != nil {
			a.Message("the backend was added; run foci doctor to check that a bucket uses group %d: %v", b.Group, err)
		}
	}
	if !s.wait {
		return nil
	}
	if q.IsPlanned(l) {
		if err := awaitPlacement(ctx, a, cl, &s.Remote, done.Epoch); err != nil {
			return err
		}
	}
	return awaitMoves(ctx, a, cl, s, done, q)
}

// warnIfUnused checks whether any bucket uses a group in the layout of the given epoch. If none does, it prints how to
// use the group.
func warnIfUnused(ctx context.Context, a *command.App, cl *client.Client, timeout time.Duration, epoch foci.Epoch, g foci.Group) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	p := peer.Of(cl)
	if err := p.AwaitLayout(ctx, epoch, p.Now()+timeout); err != nil || !slices.Contains(p.Layout().UnusedGroups(), g) {
		return err
	}
	nodes, _ := peer.Nodes(ctx, cl) // Without the reports, the advice assumes that all nodes are up.
	if f, unused := doctor.Unused(p.Layout(), nodes, g); unused {
		a.Message("%s: %s\n%s", f.Thing, f.Why, f.Remedy)
	}
	return nil
}

// printPlan prints the transfers of a layout change, their impact and the warnings. verbPhrase is used in the summary line,
// for example "would move".
func printPlan(a *command.App, l *topology.LayoutStatus, p *topology.LayoutPlan, verbPhrase string) error {
	defer warnAboutImpact(a, p.Impact)
	return a.Print(p, func() error {
		if p.Impact != nil && p.Impact.Planned != nil {
			return printPlanned(a, l, p, verbPhrase)
		}
		if len(p.Transfers) == 0 {
			if err := a.Tables(impactTable(p.Impact)); err != nil {
				return err
			}
			return a.Line("nothing %s%s", verbPhrase, a.EpochNote(p.Epoch))
		}
		var rows [][]string
		var objects, bytes uint64
		for _, t := range p.Transfers {
			from := topology.BackendName(l, t.From)
			if t.From == t.To {
				from = "other groups"
			}
			objects, bytes = objects+t.Objects, bytes+t.Bytes
			rows = append(rows, []string{
				strconv.Itoa(int(t.Group)), from, topology.BackendName(l, t.To), percent(t.Share),
				strconv.FormatUint(t.Objects, 10), settings.Size(t.Bytes).String(),
			})
		}
		if err := a.Tables(command.Section{Header: "GROUP FROM TO SHARE OBJECTS BYTES", Rows: rows}, impactTable(p.Impact)); err != nil {
			return err
		}
		return a.Line("about %d objects, %v, %s; estimated time %s; layout epoch %d", objects, settings.Size(bytes), verbPhrase, command.FormatAge(topology.EstimateDuration(l, p)), p.Epoch)
	})
}

// awaitMoves waits until a change is complete.
func awaitMoves(ctx context.Context, a *command.App, cl *client.Client, s *changeFlags, done *topology.LayoutPlan, q *topology.Request) error {
	var total uint64
	for _, t := range done.Transfers {
		total += t.Objects
	}
	p := newMoveProgress(a, int64(total))
	defer p.done()
	warned := false
	for {
		l, err := fetchLayout(ctx, &s.Remote, cl)
		switch {
		case ctx.Err() != nil:
			return foci.Errorf(foci.Canceled, "the command was stopped: %w; the moves continue in the background: see foci layout show", context.Cause(ctx))
		case err != nil && !isTransient(err):
			return err
		case err == nil && l.Epoch >= done.Epoch:
			if l.Automatic && slices.ContainsFunc(l.Backends, func(b topology.LayoutBackend) bool { return b.Disk == b.ID && !b.Leaving && q.Removes(&b) }) {
				return foci.Errorf(foci.Canceled, "an administrator has taken the removal back")
			}
			left := pendingMoves(l, done, q)
			if left == nil {
				return nil
			}
			p.show(left)
			if i := slices.IndexFunc(left, func(m report.MoveReport) bool { return m.Stuck }); i >= 0 && !warned {
				warned = true
				warnAboutMove(a, left[i].Node, &left[i])
				a.Message("the move resumes when enough backends respond; if they are lost, interrupt this command and run foci doctor")
			}
		}
		wait.For(ctx, pollInterval)
	}
}

// isTransient reports whether an error is likely to be transient, as during a node restart.
func isTransient(err error) bool {
	return foci.IsTemporary(err) || errors.Is(err, context.DeadlineExceeded)
}

// pendingMoves returns the unfinished moves of a change, or nil if the change is complete. The
// result is empty but not nil if only the removal of a node or backend is outstanding.
func pendingMoves(l *topology.LayoutStatus, done *topology.LayoutPlan, q *topology.Request) []report.MoveReport {
	left := slices.DeleteFunc(slices.Clone(l.Moves), func(m report.MoveReport) bool {
		return !slices.ContainsFunc(done.Transfers, func(t topology.Transfer) bool { return t.To == m.Backend })
	})
	stays := slices.ContainsFunc(l.Nodes, func(n topology.LayoutNode) bool {
		return slices.Contains(q.RemoveNodes, n.ID) || slices.Contains(q.LostNodes, n.ID)
	}) ||
		slices.ContainsFunc(l.Backends, func(b topology.LayoutBackend) bool { return slices.Contains(q.Remove, b.ID) })
	if len(left) == 0 && !stays {
		return nil
	}
	return left
}

func percent(share float64) string { return strconv.FormatFloat(100*share, 'f', 1, 64) + "%" }
