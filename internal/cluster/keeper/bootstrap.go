package keeper

import (
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
)

// startRaft starts Raft. A store with a log resumes from that log. An empty store
// waits to be added by the leader, except that the first keeper bootstraps if
// no Raft cluster exists.
func (k *Keeper) startRaft(s *server, current *layout.Snapshot) time.Duration {
	empty, err := s.store.empty()
	if err == nil && empty && current.KeeperIDs()[0] == k.c.Node {
		var wait string
		if wait, err = k.bootstrap(s, current); wait != "" {
			return k.reportNotRunning(slog.LevelInfo, k.c.Heartbeat/3, wait)
		}
	}
	if err == nil {
		err = s.start(k.c.Heartbeat)
	}
	if err != nil {
		s.storageFailed(err)
		return time.Millisecond
	}
	k.stoppedReason.Store(nil)
	return time.Millisecond
}

// bootstrap makes this server the first member of a new Raft cluster, provided that no node
// belongs to an existing cluster. If bootstrap cannot decide yet, for example because a node
// does not respond, it returns the reason in waitingFor.
func (k *Keeper) bootstrap(s *server, current *layout.Snapshot) (waitingFor string, err error) {
	keepers := current.KeeperIDs()
	queried := slices.Clone(keepers)
	if !current.StartsLineage() {
		// A Raft cluster has existed before. Its servers might run on nodes that are no longer keepers, but never on
		// nodes outside the layout (see Keeper.check).
		for i := range current.Nodes {
			if id := current.Nodes[i].ID; !slices.Contains(keepers, id) {
				queried = append(queried, id)
			}
		}
	}
	views := k.queryNodes(k.ctx, queried)
	if slices.ContainsFunc(views, func(v view) bool { return v.err == nil && v.joined && v.lineage == current.Lineage }) {
		return "", nil // a Raft cluster exists; wait to join it
	}
	var servers raft.Configuration
	var unreachable []string
	for i, v := range views {
		switch keeper := i < len(keepers); {
		case v.err != nil, keeper && (v.generation.IsZero() || v.lineage != current.Lineage):
			unreachable = append(unreachable, nodeName(current, v.node))
		case v.epoch > current.Epoch:
			return "node " + nodeName(current, v.node) + " has a newer layout, which this node has to adopt first", nil
		case v.lostEpoch > current.Epoch: // A new Raft cluster would reuse the lost epochs for different layouts.
			return "the disks of node " + nodeName(current, v.node) + " have used a newer layout; see foci doctor", nil
		case keeper:
			servers.Servers = append(servers.Servers, serverID{v.node, v.generation}.voter())
		}
	}
	if len(unreachable) > 0 {
		return "the keepers start their Raft cluster once all queried nodes have responded; waiting for " + strings.Join(unreachable, ", "), nil
	}
	first, err := newChange(current.Epoch-1, current.Layout)
	if err != nil {
		return "", err
	}
	k.c.Log.Info("starting a new Raft cluster for the layout keepers", "servers", len(servers.Servers), "epoch", current.Epoch)
	return "", s.store.bootstrap(servers, first)
}

func nodeName(l *layout.Snapshot, id foci.NodeID) string {
	if name := l.NodeName(id); name != "" {
		return name
	}
	return id.Short()
}
