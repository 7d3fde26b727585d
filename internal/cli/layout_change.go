package cli

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/settings"
)

// changeFlags are the flags of a command that changes the layout.
type changeFlags struct {
	remoteFlags
	dry, yes, wait bool
}

// layoutRequest is a layout change that a command wants to make.
type layoutRequest struct {
	client.LayoutChange
	warning string // warning describes what is removed, for the confirmation prompt. If empty, there is no prompt.
}

// layoutChangeCommand turns c into a command that changes the layout, with the flags --dry-run,
// --yes and --wait. buildRequest builds the request from the current layout.
func (a *app) layoutChangeCommand(c *cobra.Command, buildRequest func(ctx context.Context, cl *client.Client, l *client.LayoutStatus, args []string) (*layoutRequest, error)) *cobra.Command {
	s := changeFlags{remoteFlags: remoteFlags{timeoutPerOperation: true}}
	c.Long += `

Objects move in the background, and stay readable and writable while they move. This command needs
an administrator credential, such as the admin.credential that foci init creates.`
	c.RunE = func(c *cobra.Command, args []string) error {
		return s.withClient(c.Context(), func(ctx context.Context, cl *client.Client) error {
			l, err := s.layout(ctx, cl)
			if err != nil {
				return err
			}
			q, err := buildRequest(ctx, cl, l, args)
			if err != nil {
				return err
			}
			q.Why = commandLine()
			return a.changeLayout(ctx, cl, &s, l, q)
		})
	}
	f := c.Flags()
	f.BoolVar(&s.dry, "dry-run", false, "show what would move, and change nothing")
	f.BoolVar(&s.yes, "yes", false, "skip the confirmation prompt")
	f.BoolVar(&s.wait, "wait", false, "wait until all objects have moved")
	s.add(a, c)
	return c
}

// withClient connects to the cluster, calls do, and disconnects.
func (r *remoteFlags) withClient(ctx context.Context, do func(context.Context, *client.Client) error) error {
	cl, err := r.dial(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = closeClient(ctx, cl) }()
	return do(ctx, cl)
}

// layout fetches the current layout within --timeout.
func (r *remoteFlags) layout(ctx context.Context, cl *client.Client) (*client.LayoutStatus, error) {
	ctx, cancel := context.WithTimeout(ctx, r.timeout)
	defer cancel()
	return cl.Layout(ctx)
}

func (a *app) changeLayout(ctx context.Context, cl *client.Client, s *changeFlags, l *client.LayoutStatus, q *layoutRequest) error {
	one := func(do func(context.Context, *client.LayoutChange) (*client.LayoutPlan, error)) (*client.LayoutPlan, error) {
		ctx, cancel := context.WithTimeout(ctx, s.timeout)
		defer cancel()
		return do(ctx, &q.LayoutChange)
	}
	if asks := q.warning != "" && !s.yes; s.dry || asks {
		plan, err := one(cl.PlanLayout)
		switch {
		case err != nil:
			return err
		case s.dry:
			return a.printPlan(l, plan, "would move")
		case !a.interactive():
			return usagef("%s: pass --yes to confirm, or --dry-run to see what would move", q.warning)
		}
		if err := a.printPlan(l, plan, "will move"); err != nil {
			return err
		}
		if err := a.confirm(ctx, q.warning); err != nil {
			return err
		}
	}
	done, err := one(cl.ChangeLayout)
	if err != nil {
		return err
	}
	if err := a.printPlan(l, done, "will move in the background"); err != nil || !s.wait {
		return err
	}
	return a.awaitMoves(ctx, cl, s, done, q)
}

// confirm prompts on the terminal, and returns an error unless the user answers yes.
func (a *app) confirm(ctx context.Context, warning string) error {
	a.message("%s. Continue? [y/N]", warning)
	answer := make(chan string, 1)
	go func() {
		text, _ := bufio.NewReader(a.stdin).ReadString('\n')
		answer <- strings.ToLower(strings.TrimSpace(text))
	}()
	select {
	case text := <-answer:
		if text == "y" || text == "yes" {
			return nil
		}
	case <-ctx.Done():
	}
	return foci.Errorf(foci.Canceled, "nothing was changed")
}

// printPlan prints the transfers of a layout change. verbPhrase is used in the summary line,
// for example "would move".
func (a *app) printPlan(l *client.LayoutStatus, p *client.LayoutPlan, verbPhrase string) error {
	return a.print(p, func() error {
		if len(p.Transfers) == 0 {
			return a.line("nothing %s; layout epoch %d", verbPhrase, p.Epoch)
		}
		var rows [][]string
		var objects, bytes uint64
		for _, t := range p.Transfers {
			from := backendName(l, t.From)
			if t.From == t.To {
				from = "other groups"
			}
			objects, bytes = objects+t.Objects, bytes+t.Bytes
			rows = append(rows, []string{
				strconv.Itoa(int(t.Group)), from, backendName(l, t.To), percent(t.Share),
				strconv.FormatUint(t.Objects, 10), settings.Size(t.Bytes).String(),
			})
		}
		if err := a.table("GROUP FROM TO SHARE OBJECTS BYTES", rows); err != nil {
			return err
		}
		return a.line("about %d objects, %v, %s; estimated time %s; layout epoch %d", objects, settings.Size(bytes), verbPhrase, formatAge(estimateDuration(l, p)), p.Epoch)
	})
}

// These constants are the assumed transfer rates of one backend, per second, when there is no
// running move to measure.
const (
	assumedBytesPerSecond   = 32 << 20
	assumedObjectsPerSecond = 2000
)

// estimateDuration estimates the duration of a plan from the backend that receives the most data. If moves are
// running, it uses the rate of the fastest.
func estimateDuration(l *client.LayoutStatus, p *client.LayoutPlan) time.Duration {
	objects, bytes := map[foci.BackendID]float64{}, map[foci.BackendID]float64{}
	for _, t := range p.Transfers {
		objects[t.To] += float64(t.Objects)
		bytes[t.To] += float64(t.Bytes)
	}
	rate := 0.0
	for _, m := range l.Moves {
		if age := time.Since(m.Began); !m.Began.IsZero() && age > time.Second {
			rate = max(rate, float64(m.Objects)/age.Seconds())
		}
	}
	longest := 1.0
	for to := range objects {
		if rate > 0 {
			longest = max(longest, objects[to]/rate)
		} else {
			longest = max(longest, objects[to]/assumedObjectsPerSecond, bytes[to]/assumedBytesPerSecond)
		}
	}
	return time.Duration(longest) * time.Second
}

// awaitMoves waits until a change is complete.
func (a *app) awaitMoves(ctx context.Context, cl *client.Client, s *changeFlags, done *client.LayoutPlan, q *layoutRequest) error {
	var total uint64
	for _, t := range done.Transfers {
		total += t.Objects
	}
	p := a.progress(int64(total))
	defer p.done()
	for {
		l, err := s.layout(ctx, cl)
		switch {
		case ctx.Err() != nil:
			return foci.Errorf(foci.Canceled, "the command was stopped: %w; the moves continue in the background: see foci layout show", context.Cause(ctx))
		case err != nil && !isTransient(err):
			return err
		case err == nil && l.Epoch >= done.Epoch:
			left := pendingMoves(l, done, q)
			if left == nil {
				return nil
			}
			p.show(left)
		}
		select {
		case <-ctx.Done():
		case <-time.After(pollInterval):
		}
	}
}

// isTransient reports whether an error is likely to be transient, as during a node restart.
func isTransient(err error) bool {
	k := foci.KindOf(err)
	return k == foci.Unreachable || k == foci.Busy || k == foci.NotReady || errors.Is(err, context.DeadlineExceeded)
}

// pendingMoves returns the unfinished moves of a change, or nil if the change is complete. The
// result is empty but not nil if only the removal of a node or backend is outstanding.
func pendingMoves(l *client.LayoutStatus, done *client.LayoutPlan, q *layoutRequest) []client.MoveReport {
	left := slices.DeleteFunc(slices.Clone(l.Moves), func(m client.MoveReport) bool {
		return !slices.ContainsFunc(done.Transfers, func(t client.Transfer) bool { return t.To == m.Backend })
	})
	stays := slices.ContainsFunc(l.Nodes, func(n client.LayoutNode) bool { return slices.Contains(q.RemoveNodes, n.ID) }) ||
		slices.ContainsFunc(l.Backends, func(b client.LayoutBackend) bool { return slices.Contains(q.Remove, b.ID) })
	if len(left) == 0 && !stays {
		return nil
	}
	return left
}

// findNode finds a node in the layout by its name or by a unique prefix of its ID.
func findNode(l *client.LayoutStatus, text string) (*client.LayoutNode, error) {
	var found []*client.LayoutNode
	for i := range l.Nodes {
		n := &l.Nodes[i]
		if n.Name == text {
			return n, nil
		}
		if hasIDPrefix(n.ID.String(), text) {
			found = append(found, n)
		}
	}
	if len(found) == 1 {
		return found[0], nil
	}
	return nil, lookupError("node", text, len(found), "run foci layout show to list the nodes, or foci node add to add one")
}

// findBackend finds a backend in the layout by a unique prefix of its ID.
func findBackend(l *client.LayoutStatus, text string) (*client.LayoutBackend, error) {
	var found []*client.LayoutBackend
	for i := range l.Backends {
		if hasIDPrefix(l.Backends[i].ID.String(), text) {
			found = append(found, &l.Backends[i])
		}
	}
	if len(found) == 1 {
		return found[0], nil
	}
	return nil, lookupError("backend", text, len(found), "run foci backend ls to list the backends")
}

// hasIDPrefix reports whether text is a prefix of id, ignoring hyphens and the case of text.
func hasIDPrefix(id, text string) bool {
	plain := strings.ReplaceAll(text, "-", "")
	return plain != "" && strings.HasPrefix(strings.ReplaceAll(id, "-", ""), strings.ToLower(plain))
}

func lookupError(what, text string, found int, fix string) error {
	e := &foci.Error{Kind: foci.NotFound, Where: what + " " + foci.Clip(text), Msg: "is not in the layout", Fix: fix}
	if found > 1 {
		e.Kind, e.Msg, e.Fix = foci.Invalid, fmt.Sprintf("matches %d IDs", found), "give more digits of the ID"
	}
	return e
}

// backendName formats a backend as its short ID and the name of its node.
func backendName(l *client.LayoutStatus, id foci.BackendID) string {
	for i := range l.Backends {
		if b := &l.Backends[i]; b.ID == id {
			return id.Short() + " (" + b.Name + ")"
		}
	}
	return id.Short() + " (new)"
}

func percent(share float64) string { return strconv.FormatFloat(100*share, 'f', 1, 64) + "%" }
