package clustercmd

import (
	"context"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/display"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/report"
)

// rebuildPatience is how long --wait waits for the number of missing shards to fall. The nodes retry a rebuild
// several times within this period.
const rebuildPatience = 2 * time.Minute

// checkShards fails if a backend lacks shards, which a comparison of replicas does not show. With --wait, it first waits
// while the nodes rebuild the shards, and also fails if damaged records remain.
func checkShards(ctx context.Context, a *command.App, c *client.Client, s *taskFlags, names diskNames) error {
	for last, progress := int64(-1), time.Now(); ; {
		one, cancel := context.WithTimeout(ctx, s.Timeout)
		nodes, _ := peer.Nodes(one, c) // Ignore the error, because each affected node's status reports the timeout too.
		cancel()
		if ctx.Err() != nil {
			return foci.Errorf(foci.Canceled, "the command was stopped: %w", context.Cause(ctx))
		}
		if missing := topology.MissingShards(nodes); missing != last {
			last, progress = missing, time.Now()
		}
		if !s.wait || !canRebuild(nodes) || time.Since(progress) > rebuildPatience {
			if err := reportShards(a, names, nodes); err != nil || !s.wait {
				return err
			}
			return reportDamage(a, names, nodes)
		}
		wait.For(ctx, pollInterval)
	}
}

// canRebuild reports whether some backend has missing shards that it is able to rebuild.
func canRebuild(nodes []peer.NodeStatus) bool {
	for i := range nodes {
		if nodes[i].Node == nil {
			continue
		}
		for _, b := range nodes[i].Node.Backends {
			if b.MissingShards > b.LostRecords && b.NotReady == "" && b.ReadOnly == "" {
				return true
			}
		}
	}
	return false
}

// sumProblems adds up the missing shards and the damaged records of the backends that share a name.
func sumProblems(names diskNames, backends []report.BackendReport) []report.BackendReport {
	return mergeReports(backends, func(b *report.BackendReport) foci.BackendID { return names.id(b.ID) }, func(sum, b *report.BackendReport) {
		sum.MissingShards += b.MissingShards
		sum.LostRecords += b.LostRecords
		sum.Damaged += b.Damaged
	})
}

// reportShards prints a message for each backend that lacks shards. It fails if there is such a backend, or if a node
// has not reported.
func reportShards(a *command.App, names diskNames, nodes []peer.NodeStatus) (err error) {
	lacking := 0
	for i := range nodes {
		n := &nodes[i]
		if len(n.Groups) == 0 && len(n.Vacant) > 0 { // Healing has moved all of the node's data.
			continue
		}
		if n.Node == nil {
			err = foci.Errorf(foci.Unreachable, "node %s did not report its shards: %s", n.Name, n.Error)
			continue
		}
		for _, b := range sumProblems(names, n.Node.Backends) {
			if problem := topology.ShardProblem(&b); problem != "" {
				lacking++
				a.Message("%s: %s", names.place(n.Name, b.ID, b.Group), problem)
			}
		}
	}
	if lacking == 0 {
		return err
	}
	return &foci.Error{
		Kind: foci.NotReady, Msg: "shards are missing on " + display.Plural(lacking, names.noun()),
		Fix: "do not stop or replace another node or disk yet; see foci doctor",
	}
}

// reportDamage prints a message for each served backend that has damaged records, and fails if there is such a backend.
func reportDamage(a *command.App, names diskNames, nodes []peer.NodeStatus) error {
	damaged := 0
	for i := range nodes {
		n := &nodes[i]
		if n.Node == nil {
			continue
		}
		served := slices.DeleteFunc(slices.Clone(n.Node.Backends), func(b report.BackendReport) bool { return b.NotReady != "" })
		for _, b := range sumProblems(names, served) {
			if b.Damaged > 0 {
				damaged++
				a.Message("%s: %s", names.place(n.Name, b.ID, b.Group), display.Plural(int(b.Damaged), "damaged record"))
			}
		}
	}
	if damaged == 0 {
		return nil
	}
	return &foci.Error{
		Kind: foci.Corrupt, Msg: "damaged records remain on " + display.Plural(damaged, names.noun()),
		Fix: "list them with foci scrub --status; if no replica has an object intact, restore, overwrite or delete the object",
	}
}
