package clustercmd

import (
	"context"
	"log/slog"
	"time"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/jobs/mirror"
	"github.com/foci-store/foci/internal/jobs/notify"
	"github.com/foci-store/foci/internal/jobs/runner"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/remote/job"
	"github.com/foci-store/foci/internal/transport/auth"
)

// runJobs runs the node's share of the mirrors and notification rules until ctx ends.
func runJobs(ctx context.Context, n *node.Node, own *client.Client, keys *auth.Keys, log *slog.Logger) {
	for n.Layout() == nil || n.Layout().Node(n.ID()) == nil { // A node gets its name when it joins a layout.
		select {
		case <-time.After(time.Second):
		case <-ctx.Done():
			return
		}
	}
	runner.Runner{
		Client: own, Keys: keys, Log: log, Node: n.NameOf(n.ID()),
		Kinds: map[job.Kind]runner.Open{job.Notification: notify.Opener(n.Denied), job.Mirror: mirror.Open, job.FileSystemMirror: mirror.Open},
		Others: func() (up []string) {
			for _, other := range n.Layout().Nodes {
				if other.ID != n.ID() && n.Peer().Paths().IsUp(other.ID) {
					up = append(up, other.Name)
				}
			}
			return up
		},
	}.Run(ctx)
}

// Jobs implements metrics.JobSource.
func (m *instrumentedNode) Jobs(ctx context.Context) ([]job.Status, error) {
	store := job.Store{Session: client.Hosted(m.Peer()).Session(client.SessionOptions{})}
	if !store.Available() {
		return nil, nil
	}
	return store.Statuses(ctx)
}
