package clustercmd

import (
	"cmp"
	"context"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/server/settings"
)

func nodeList(a *command.App) *cobra.Command {
	return a.QueryCommand(&cobra.Command{
		Use:   "ls",
		Short: "List the nodes with their roles, groups and health",
		Long: `List the nodes with their addresses and state. A node that is filling takes over objects from other
nodes, and a node that is rebuilding lacks shards. Members that store nothing, such as S3 gateways, are
listed last.

  OBJECTS, DATA  number and size of the stored objects
  FREE           free space on the node's fullest disk
  VERSION        version of the binary, and its protocol version
  SERVED, P99    requests served since the node started, and their 99th percentile latency
  EPOCH          version of the node's layout
  MACHINE, ZONE  where the node runs

The exit status is 1 if a node in the layout does not respond.

  # Print a table
  foci node ls
  # Print one JSON object per node
  foci node ls --json`,
	}, func(ctx context.Context, c *client.Client) error { return showNodes(ctx, a, c) })
}

// epochColumn is the index of the column EPOCH, which the column ID follows.
const epochColumn = 12

func showNodes(ctx context.Context, a *command.App, c *client.Client) error {
	nodes, err := peer.Nodes(ctx, c)
	if err != nil {
		return err
	}
	guests, err := peer.Guests(ctx, c)
	if err != nil {
		return err
	}
	l, third := peer.Of(c).Layout(), "GROUP"
	isAutomatic := l != nil && l.IsAutomatic()
	if isAutomatic && !a.JSON {
		nodes, third = topology.ByDisk(true, nodes), "DISKS"
	}
	if a.HidesInternals() && !a.JSON {
		guests = topology.PresentGuests(guests)
	}
	var rows [][]string
	down, stores := 0, len(nodes)
	nodes = append(nodes, guests...)
	for i := range nodes {
		if !nodes[i].Up && i < stores {
			down++
		}
		if a.PrintItem(nodes[i]) {
			continue
		}
		warnAboutNode(a, &nodes[i], isAutomatic)
		row := nodeRow(&nodes[i])
		if isAutomatic {
			row[2] = strconv.Itoa(countDisks(l, nodes[i].ID))
		}
		if a.HidesInternals() && len(row) > epochColumn {
			row = slices.Delete(row, epochColumn, epochColumn+2)
		}
		rows = append(rows, row)
	}
	if !a.JSON {
		internals := " ~EPOCH ~ID"
		if a.HidesInternals() {
			internals = ""
		}
		if err := a.Table("NODE ROLE "+third+" ADDRESSES STATE UPTIME OBJECTS DATA FREE ~VERSION ~SERVED ~P99"+internals+" ~MACHINE ~ZONE", rows); err != nil {
			return err
		}
	}
	if down > 0 {
		return foci.Errorf(foci.Unreachable, "%d of %d nodes do not respond", down, stores)
	}
	return nil
}

func countDisks(l *layout.Snapshot, node foci.NodeID) (n int) {
	for _, b := range l.BackendsOf(node) {
		if !b.IsExtra() {
			n++
		}
	}
	return n
}

// warnAboutNode prints a message for each vacant backend and each problem that a node reports, such as being out of
// quorum, a blocked move, or a backend that is not ready, read-only or damaged.
func warnAboutNode(a *command.App, n *peer.NodeStatus, isAutomatic bool) {
	where := func(b *report.BackendReport) string {
		if isAutomatic {
			return "disk " + b.ID.Short()
		}
		return "group " + strconv.Itoa(int(b.Group))
	}
	for i := range n.Vacant {
		b := &n.Vacant[i]
		what := "the disk"
		if !isAutomatic {
			what = "backend " + b.ID.Short()
		}
		a.Message("node %s, %s: %s is vacant, because healing has moved its data to other disks: see foci healing", n.Name, where(b), what)
	}
	if n.Node == nil {
		return
	}
	if why := n.Node.NotVoting; why != "" {
		a.Message("node %s: %s", n.Name, why)
	}
	if why := n.Node.DirHung; why != "" {
		a.Message("node %s: %s", n.Name, why)
	}
	for i := range n.Node.Moves {
		warnAboutMove(a, n.Name, &n.Node.Moves[i])
	}
	for _, b := range n.Node.Backends {
		if a.HidesInternals() && b.Refusal.Problem != "" {
			b.NotReady = b.Dir + ": " + b.Refusal.Problem + "; see foci doctor"
		}
		for _, problem := range topology.BackendProblems(&b) {
			a.Message("node %s, %s: %s", n.Name, where(&b), problem)
		}
	}
}

// servedClients returns the number and latencies of the requests that a node has served in the
// classes reg and bulk, which carry client traffic.
func servedClients(s *report.NodeReport) (n uint64, took report.Latencies) {
	for i := range s.Served {
		if c := &s.Served[i]; c.Class == foci.Reg || c.Class == foci.Bulk {
			n += c.Done + c.Failed
			took.Add(&c.Took)
		}
	}
	return n, took
}

func nodeRow(n *peer.NodeStatus) []string {
	groups := make([]string, len(n.Groups))
	for i, g := range n.Groups {
		groups[i] = strconv.Itoa(int(g))
	}
	row := []string{n.Name, n.Role.String(), cmp.Or(strings.Join(groups, ","), "-"), strings.Join(n.CurrentAddrs(), " ")}
	s, mode := n.Node, ""
	if n.Maintenance {
		mode = "maintenance, "
	}
	switch {
	case s == nil && n.Lost.IsZero():
		return append(row, mode+"down: "+n.Error)
	case s == nil:
		return append(row, mode+"down for "+command.FormatAge(time.Since(n.Lost))+": "+n.Error)
	}
	var count, bytes uint64
	minFree := uint64(math.MaxUint64) // Report the fullest disk, because it is the first to stop writes.
	for _, b := range s.Backends {
		count, bytes, minFree = count+b.Objects, bytes+b.Bytes, min(minFree, topology.UsableFree(&b))
	}
	free := "-"
	if len(s.Backends) > 0 && (minFree > 0 || slices.ContainsFunc(s.Backends, func(b report.BackendReport) bool { return b.ReadOnly != "" })) {
		free = settings.Size(minFree).String()
	}
	served, took := servedClients(s)
	return append(row, mode+topology.NodeState(n), command.FormatAge(s.Uptime), strconv.FormatUint(count, 10), settings.Size(bytes).String(), free,
		s.Build+" "+s.Protocols.String(), strconv.FormatUint(served, 10), command.FormatQuantile(&took, 0.99), strconv.FormatUint(uint64(s.Epoch), 10), n.ID.Short(),
		cmp.Or(s.Machine, "-"), cmp.Or(s.Zone, "-"))
}
