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

// begin starts raft. A store with a log goes on from there. An empty one waits for the
// leader to add it, unless there is no leader to come: then the first keeper bootstraps.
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

// bootstrap makes this server the first member of a new cluster of servers if no node has
// a member of one. If it cannot know yet it returns what it waits for.
func (k *Keeper) bootstrap(s *server, now *layout.Snapshot) (wait string, err error) {
	keepers := now.KeeperIDs()
	asked := slices.Clone(keepers)
	if !now.Begins() {
		// There have been servers. They may be on nodes that are no keepers any more, but
		// never on one that the layout has not (see Keeper.check).
		for i := range now.Nodes {
			if id := now.Nodes[i].ID; !slices.Contains(keepers, id) {
				asked = append(asked, id)
			}
		}
	}
	views := k.survey(k.ctx, asked)
	if slices.ContainsFunc(views, func(v view) bool { return v.err == nil && v.joined && v.lineage == now.Lineage }) {
		return "", nil // join them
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
		return "the keepers begin once all have answered; waiting for " + strings.Join(silent, ", "), nil
	}
	first, err := newChange(now.Epoch-1, now.Layout)
	if err != nil {
		return "", err
	}
	k.c.Log.Info("the keepers of the layout begin", "servers", len(servers.Servers), "epoch", now.Epoch)
	return "", s.store.bootstrap(servers, first)
}

func nodeName(l *layout.Snapshot, id foci.NodeID) string {
	if name := l.NodeName(id); name != "" {
		return name
	}
	return id.Short()
}
