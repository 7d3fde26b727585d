package cli

import (
	"context"
	"fmt"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/settings"
	"github.com/foci-store/foci/internal/core/ring"
)

func backendCommand(a *app) *cobra.Command {
	c := &cobra.Command{
		Use:   "backend",
		Short: "Add, remove and weigh the directories that store objects",
		Long: `A backend is one directory on one disk of a node. It belongs to a group, and stores a share of its objects
in proportion to its weight. Backends are named by the beginning of their id.

  foci backend ls
  foci backend add n2 --group 2 --dir /disk2/foci --wait
  foci backend remove 3f1c --dry-run`,
		Args: usageArgs(cobra.NoArgs),
		RunE: func(c *cobra.Command, _ []string) error { return c.Help() },
	}
	c.AddCommand(backendList(a), backendAdd(a), backendRemove(a), backendWeight(a), backendIDs(a), backendCancel(a), backendLost(a), backendRefill(a))
	return c
}

// backendStatus is a backend of the layout, and what its node reports.
type backendStatus struct {
	client.LayoutBackend
	State  string                `json:"state"`
	Report *client.BackendReport `json:"report,omitempty"` // none: its node does not answer, or does not serve it
}

func backendList(a *app) *cobra.Command {
	return a.ask(&cobra.Command{
		Use:   "ls",
		Short: "List the backends, what they store, and whether they serve",
		Long: `List the backends of the layout, their share of their group's objects, and what they store.

  foci backend ls
  foci backend ls --json`,
	}, func(ctx context.Context, cl *client.Client) error {
		l, err := cl.Layout(ctx)
		if err != nil {
			return err
		}
		nodes, err := cl.Nodes(ctx)
		if err != nil {
			return err
		}
		var rows [][]string
		for _, b := range l.Backends {
			s := statusOf(&b, l, nodes)
			if a.json {
				if err := a.print(s, nil); err != nil {
					return err
				}
				continue
			}
			objects, bytes, dir := "-", "-", "-"
			if r := s.Report; r != nil {
				objects, bytes, dir = strconv.FormatUint(r.Objects, 10), settings.Size(r.Bytes).String(), r.Dir
			}
			rows = append(rows, []string{b.ID.Short(), b.Name, strconv.Itoa(int(b.Group)), strconv.Itoa(int(b.Weight)), percent(b.Share), s.State, objects, bytes, dir})
		}
		if a.json {
			return nil
		}
		return a.table("BACKEND NODE GROUP WEIGHT SHARE STATE OBJECTS BYTES DIRECTORY", rows)
	})
}

func statusOf(b *client.LayoutBackend, l *client.LayoutStatus, nodes []client.NodeStatus) backendStatus {
	s := backendStatus{LayoutBackend: *b, State: "down"}
	for _, n := range nodes {
		if n.ID != b.Node || n.Node == nil {
			continue
		}
		s.State = "not served"
		for i := range n.Node.Backends {
			if r := &n.Node.Backends[i]; r.ID == b.ID {
				s.Report, s.State = r, worse("up", r)
			}
		}
	}
	for _, m := range l.Moves {
		if m.Backend == b.ID && s.State == "up" {
			s.State = moveState(&m)
		}
	}
	return s
}

func backendAdd(a *app) *cobra.Command {
	b, group, weight := client.NewBackend{}, uint32(0), weightFlag(0)
	c := a.change(&cobra.Command{
		Use:   "add NODE --group G",
		Short: "Add a backend to a node: it takes over a part of its group",
		Long: `Add a backend to a node, which must run. The backend takes over a part of what its group stores.
Without --dir it gets a free [[backend]] of the node's foci.toml or, if there is none at all, a directory in the node's own.

  foci backend add n2 --group 2 --dir /disk2/foci
  foci backend add n2 --group 2 --dir /disk2/foci --weight 200 --wait`,
		Args: usageArgs(cobra.ExactArgs(1)),
	}, func(_ context.Context, _ *client.Client, l *client.LayoutStatus, args []string) (*request, error) {
		n, err := findNode(l, args[0])
		if err == nil && group == 0 {
			err = usagef("--group is missing: the group whose objects it stores a part of; foci layout show lists them")
		}
		if err != nil {
			return nil, err
		}
		b.Node, b.Group, b.Weight = n.ID, foci.Group(group), uint32(weight)
		return &request{LayoutChange: client.LayoutChange{AddBackends: []client.NewBackend{b}}}, nil
	})
	c.Flags().Uint32Var(&group, "group", 0, "group whose objects it stores a part of")
	c.Flags().StringVar(&b.Dir, "dir", "", "its directory on the node, empty or not there yet")
	c.Flags().Var(&weight, "weight", weightHelp)
	return c
}

// weightFlag is the weight of a backend; 0: none was given.
type weightFlag uint32

// String is empty without a weight.
func (w *weightFlag) String() string {
	if *w == 0 {
		return ""
	}
	return strconv.FormatUint(uint64(*w), 10)
}

// Set reads a weight.
func (w *weightFlag) Set(s string) error {
	n, err := strconv.ParseUint(s, 10, 32)
	if err != nil || n == 0 || n > ring.MaxWeight {
		return foci.Errorf(foci.Invalid, "want 1 to %d", ring.MaxWeight)
	}
	*w = weightFlag(n)
	return nil
}

// Type names the flag's value in help texts.
func (*weightFlag) Type() string { return "weight" }

const weightHelp = "its share of the group is in proportion to this (default 100)"

// changeBackend makes a command that changes one backend.
func (a *app) changeBackend(c *cobra.Command, ask func(b *client.LayoutBackend, q *request, args []string) error) *cobra.Command {
	return a.change(c, func(_ context.Context, _ *client.Client, l *client.LayoutStatus, args []string) (*request, error) {
		b, err := findBackend(l, args[0])
		if err != nil {
			return nil, err
		}
		q := new(request)
		return q, ask(b, q, args[1:])
	})
}

func backendRemove(a *app) *cobra.Command {
	return a.changeBackend(&cobra.Command{
		Use:   "remove ID",
		Short: "Have the others of its group take over what a backend stores, and remove it",
		Long: `Have the other backends of its group take over what a backend stores, and remove it. Its disk may have failed:
then the objects come from the other groups. When foci layout show does not list it any more its directory can be deleted.

  foci backend remove 3f1c --dry-run
  foci backend remove 3f1c --yes --wait`,
		Args: usageArgs(cobra.ExactArgs(1)),
	}, func(b *client.LayoutBackend, q *request, _ []string) error {
		q.Remove, q.ends = []foci.BackendID{b.ID}, fmt.Sprintf("this removes backend %s of node %s", b.ID.Short(), b.Name)
		return nil
	})
}

func backendWeight(a *app) *cobra.Command {
	return a.changeBackend(&cobra.Command{
		Use:   "weight ID WEIGHT",
		Short: "Change how much of its group a backend stores",
		Long: `Change the weight of a backend. Each stores a part of its group's objects that is in proportion to its weight.

  foci backend weight 3f1c 50 --wait`,
		Args: usageArgs(cobra.ExactArgs(2)),
	}, func(b *client.LayoutBackend, q *request, args []string) error {
		var w weightFlag
		if err := w.Set(args[0]); err != nil {
			return usagef("weight %.80q: %w; foci backend remove removes a backend", args[0], err)
		}
		q.Weights = map[foci.BackendID]uint32{b.ID: uint32(w)}
		return nil
	})
}

func backendIDs(a *app) *cobra.Command {
	return a.changeBackend(&cobra.Command{
		Use:   "ids ID",
		Short: "Give a backend other places on the ring: it stores other objects of its group",
		Long: `Draw the ids of a backend anew: its places on the ring, which say what objects of its group it stores. That helps when
some large or popular objects happen to be on one disk. Its share stays the same.

  foci backend ids 3f1c --dry-run`,
		Args: usageArgs(cobra.ExactArgs(1)),
	}, func(b *client.LayoutBackend, q *request, _ []string) error {
		q.Redraw = []foci.BackendID{b.ID}
		return nil
	})
}

func backendCancel(a *app) *cobra.Command {
	return a.changeBackend(&cobra.Command{
		Use:   "cancel ID",
		Short: "End the move to a backend, while it copies",
		Long: `End the move to a backend, and the others of the same change in its group, while they copy: the former
owners keep what was to move. A backend that is merging already goes on. A new one is removed again.

  foci backend cancel 3f1c`,
		Args: usageArgs(cobra.ExactArgs(1)),
	}, func(b *client.LayoutBackend, q *request, _ []string) error {
		q.Cancel = b.ID
		return nil
	})
}

func backendLost(a *app) *cobra.Command {
	return a.changeBackend(&cobra.Command{
		Use:   "lost ID",
		Short: "Say that a backend will never return, so that others do not wait for it",
		Long: `Say that a backend will never return, while others take over from it: its node has burned, say. They own its
part at once, and fill themselves from the other groups. If buckets have only this one group, what the others
had not copied yet is gone: foci layout show tells how much they have.

Have others take over first, with foci backend remove or foci node remove. Do not say this of a backend that is
merely cut off: clients on its side could go on to write there, and lose that.

  foci backend remove 3f1c --yes
  foci backend lost 3f1c --dry-run
  foci backend lost 3f1c --yes --wait`,
		Args: usageArgs(cobra.ExactArgs(1)),
	}, func(b *client.LayoutBackend, q *request, _ []string) error {
		q.GiveUp = b.ID
		q.ends = fmt.Sprintf("this gives up backend %s of node %s", b.ID.Short(), b.Name)
		a.message("Lost is what backend %s alone has: of buckets that are on group %d and no other, all that the others have not copied yet.", b.ID.Short(), b.Group)
		return nil
	})
}

func backendRefill(a *app) *cobra.Command {
	accept := false
	c := a.changeBackend(&cobra.Command{
		Use:   "refill ID",
		Short: "Fill a backend whose directory was lost from the other groups",
		Long: `Fill a backend whose directory was lost from the other groups. Mount the new disk, which is empty, where the
lost one was, start the node, and say this. If the old disk is still there, mount that instead.

If buckets have only this one group, what was stored there is gone. With --accept-loss the backend begins
again without it. If so many groups have lost their directories that the others are no majority, the filling
does not end before each of them is refilled with --accept-loss, also if it is being filled already.

  foci backend refill 3f1c --dry-run
  foci backend refill 3f1c --yes --wait`,
		Args: usageArgs(cobra.ExactArgs(1)),
	}, func(b *client.LayoutBackend, q *request, _ []string) error {
		q.Refill, q.AcceptLoss = b.ID, accept
		q.ends = fmt.Sprintf("this gives up the former directory of backend %s of node %s", b.ID.Short(), b.Name)
		if accept {
			q.ends += ", and what no other group has"
		}
		return nil
	})
	c.Flags().BoolVar(&accept, "accept-loss", false, "give up what no other group has")
	return c
}
