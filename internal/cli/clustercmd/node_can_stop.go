package clustercmd

import (
	"context"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/report"
)

// canStopEvery is the pause between two checks of foci node can-stop --wait.
const canStopEvery = time.Second

const canStopHelp = `Check whether nodes can be stopped now, together. The answer is yes if all data keeps a quorum and
enough shards without the nodes. The check considers failed nodes, disks and links, and running repairs.

The exit status is 0 only for yes. Otherwise the command says what would stop working, and what to wait
for. If even a healthy cluster cannot spare the nodes, the command fails at once, even with --wait.

The command changes and reserves nothing. Stop one set of nodes at a time, and check again before the
next set. --machine and --zone skip a node that is down.

  # Check one node
  foci node can-stop b
  # Wait until all nodes of a machine can be spared, then reboot the machine
  foci node can-stop --machine rack1-07 --wait && ssh rack1-07 reboot
  # Check a whole zone, and print the result as JSON
  foci node can-stop --zone west --json`

// canStopFlags are the flags and arguments of foci node can-stop.
type canStopFlags struct {
	command.Remote
	nodes, machines, zones []string
	wait                   bool
}

func nodeCanStop(a *command.App) *cobra.Command {
	s := canStopFlags{Remote: command.Remote{TimeoutPerOperation: true}}
	c := &cobra.Command{
		Use:   "can-stop [NODE...]",
		Short: "Check whether nodes can be stopped now",
		Long:  canStopHelp,
		RunE: func(c *cobra.Command, args []string) error {
			s.nodes = args
			switch all := slices.Concat(s.nodes, s.machines, s.zones); {
			case len(all) == 0:
				return command.Usagef("name the nodes to stop, or give --machine or --zone")
			case slices.Contains(all, ""):
				return command.Usagef("the name of a node, machine or zone is empty")
			}
			return s.WithClient(c.Context(), func(ctx context.Context, cl *client.Client) error { return s.run(ctx, a, cl) })
		},
	}
	s.Add(a, c)
	f := c.Flags()
	f.StringArrayVar(&s.machines, "machine", nil, "check all nodes that report this machine; repeatable")
	f.StringArrayVar(&s.zones, "zone", nil, "check all nodes that report this zone; repeatable")
	f.BoolVar(&s.wait, "wait", false, "wait until the nodes can be stopped")
	return c
}

func (s *canStopFlags) run(ctx context.Context, a *command.App, cl *client.Client) error {
	v, err := s.check(ctx, cl)
	for shown := ""; err == nil && s.wait && v.WaitingHelps; v, err = s.check(ctx, cl) {
		if why := v.Why(); why != shown {
			a.Message("waiting: %s", why)
			shown = why
		}
		if !wait.For(ctx, canStopEvery) {
			return context.Cause(ctx)
		}
	}
	if err != nil {
		return err
	}
	for _, warning := range v.Warnings {
		a.Message("%s", warning)
	}
	names := strings.Join(v.Nodes, ", ")
	err = a.Print(v, func() error {
		if !v.CanStop {
			return nil
		}
		return a.Line("%s can be stopped now", names)
	})
	switch {
	case err != nil || v.CanStop:
		return err
	case v.WaitingHelps:
		return &foci.Error{Kind: foci.Busy, Msg: names + " cannot be stopped now: " + v.Why(), Fix: "repeat the command with --wait; foci doctor names any problem that does not end by itself"}
	}
	improve := "separate the groups of a machine with foci layout spread, add groups with foci layout groups"
	if peer.Of(cl).Layout().IsAutomatic() {
		improve = "choose a redundancy that survives the loss of a machine with foci redundancy (foci status says which, or which hardware is missing)"
	}
	return &foci.Error{
		Kind: foci.NoQuorum, Msg: names + " cannot be stopped without an outage: " + v.Why(),
		Fix: "waiting will not help; stop fewer nodes at a time, " + improve + ", or plan for the outage",
	}
}

func (s *canStopFlags) check(ctx context.Context, cl *client.Client) (*topology.StopVerdict, error) {
	nodes, err := peer.Nodes(ctx, cl)
	if err != nil {
		return nil, err
	}
	l, err := fetchLayout(ctx, &s.Remote, cl)
	if err != nil {
		return nil, err
	}
	state := topology.ClusterState{Nodes: nodes, Keepers: l.Keepers}
	if state.Layout, err = topology.Snapshot(l); err != nil {
		return nil, err
	}
	stopping, err := s.selected(l, nodes)
	if err != nil {
		return nil, err
	}
	return state.CheckStop(stopping)
}

// selected returns the nodes that the command line names, in the order of the layout.
func (s *canStopFlags) selected(l *topology.LayoutStatus, nodes []peer.NodeStatus) (ids []foci.NodeID, _ error) {
	chosen := map[foci.NodeID]bool{}
	for _, text := range s.nodes {
		n, err := topology.FindNode(l, text)
		if err != nil {
			return nil, err
		}
		chosen[n.ID] = true
	}
	if err := chooseByPlace(chosen, nodes, "machine", s.machines, func(r *report.NodeReport) string { return r.Machine }); err != nil {
		return nil, err
	}
	if err := chooseByPlace(chosen, nodes, "zone", s.zones, func(r *report.NodeReport) string { return r.Zone }); err != nil {
		return nil, err
	}
	for _, n := range l.Nodes {
		if chosen[n.ID] {
			ids = append(ids, n.ID)
		}
	}
	return ids, nil
}

// bootSuffix matches the part of a default machine name that follows the host name, and that changes with each reboot.
var bootSuffix = regexp.MustCompile(`-[0-9a-f]{8}$`)

// chooseByPlace adds the nodes that report one of the given machines or zones. It fails if a running node does not
// report its machine or zone, whichever is asked for, because such a node may be anywhere.
func chooseByPlace(chosen map[foci.NodeID]bool, nodes []peer.NodeStatus, kind string, places []string, placeOf func(*report.NodeReport) string) error {
	for _, place := range places {
		found := false
		for i := range nodes {
			switch n := &nodes[i]; {
			case n.Node == nil:
			case placeOf(n.Node) == place, kind == "machine" && bootSuffix.ReplaceAllString(n.Node.Machine, "") == place:
				chosen[n.ID], found = true, true
			case placeOf(n.Node) == "":
				return &foci.Error{
					Kind: foci.Invalid, Where: "node " + n.Name, Msg: "does not report its " + kind,
					Fix: "set the node's " + kind + ", or name the nodes to stop",
				}
			}
		}
		if !found {
			return &foci.Error{Kind: foci.NotFound, Where: kind + " " + foci.Clip(place), Msg: "no running node reports this " + kind, Fix: "run foci node ls to see the " + kind + " of each node"}
		}
	}
	return nil
}
