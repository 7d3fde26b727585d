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

// begin starts Raft. A store with a log resumes from that log. An empty store
// waits to be added by the leader, except that the first keeper bootstraps if
// no Raft cluster exists.
func (k *Keeper) begin(s *server, now *layout.Snapshot) time.Duration {
	empty, err := s.store.empty()
	if err == nil && empty && now.KeeperIDs()[0] == k.c.Node {
		var wait string
		if wait, err = k.bootstrap(s, now); wait != "" {
			return k.stuck(slog.LevelInfo, k.c.Heartbeat/3, wait)
		}
	}
	if err == nil {
		err = s.start(k.c.Heartbeat)
	}
	if err != nil {
		s.lost(err)
		return time.Millisecond
	}
	k.trouble.Store(nil)
	return time.Millisecond
}

// bootstrap makes this server the first member of a new Raft cluster, provided
// that no node belongs to an existing one. If that cannot be determined yet, the wait result
// describes what is missing.
func (k *Keeper) bootstrap(s *server, now *layout.Snapshot) (wait string, err error) {
	keepers := now.KeeperIDs()
	asked := slices.Clone(keepers)
	if !now.Begins() {
		// A Raft cluster has existed. Its servers may be on former keepers, but never on nodes outside the
		// layout (see Keeper.check).
		for i := range now.Nodes {
			if id := now.Nodes[i].ID; !slices.Contains(keepers, id) {
				asked = append(asked, id)
			}
		}
	}
	views := k.survey(k.ctx, asked)
	if slices.ContainsFunc(views, func(v view) bool { return v.err == nil && v.joined && v.lineage == now.Lineage }) {
		return "", nil // a Raft cluster exists; wait to join it
	}
	var servers raft.Configuration
	var silent []string
	for i, v := range views {
		switch keeper := i < len(keepers); {
		case v.err != nil, keeper && (v.birth.IsZero() || v.lineage != now.Lineage):
			silent = append(silent, nodeName(now, v.node))
		case v.epoch > now.Epoch:
			return "node " + nodeName(now, v.node) + " has a newer layout, which this node has to adopt first", nil
		case keeper:
			servers.Servers = append(servers.Servers, serverID{v.node, v.birth}.voter())
		}
	}
	if len(silent) > 0 {
		return "the keepers start their Raft cluster once all queried nodes have responded; waiting for " + strings.Join(silent, ", "), nil
	}
	first, err := newChange(now.Epoch-1, now.Layout)
	if err != nil {
		return "", err
	}
	k.c.Log.Info("starting a new Raft cluster for the layout keepers", "servers", len(servers.Servers), "epoch", now.Epoch)
	return "", s.store.bootstrap(servers, first)
}

func nodeName(l *layout.Snapshot, id foci.NodeID) string {
	if name := l.NodeName(id); name != "" {
		return name
	}
	return id.Short()
}
