package server

import (
	"context"
	"log/slog"
	"path/filepath"
	"sync"
	"time"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/jobs/backups"
	"github.com/foci-store/foci/internal/jobs/expiry"
	"github.com/foci-store/foci/internal/jobs/mirror"
	"github.com/foci-store/foci/internal/jobs/notify"
	"github.com/foci-store/foci/internal/jobs/runner"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/operate/alerts"
	"github.com/foci-store/foci/internal/remote/backupplan"
	"github.com/foci-store/foci/internal/remote/job"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/transport/auth"
)

// runJobs runs the node's share of the jobs until ctx ends. The argument dir is the node's directory.
func runJobs(ctx context.Context, n *node.Node, fsys vfs.FS, dir string, own *client.Client, keys *auth.Keys, log *slog.Logger) {
	n.Peer().TakeOverIf(job.Store{Session: own.Session(client.SessionOptions{})}.CheckTakeover)
	for n.Layout() == nil || n.Layout().Node(n.ID()) == nil { // A node gets its name when it joins a layout.
		if !wait.For(ctx, time.Second) {
			return
		}
	}
	name := n.NameOf(n.ID())
	others := func() (up []string) {
		for _, other := range n.Layout().Nodes {
			if other.ID != n.ID() && n.Peer().Paths().IsUp(other.ID) {
				up = append(up, other.Name)
			}
		}
		return up
	}
	alerter := alerts.NewService(alerts.Config{Client: own, Keys: keys, Log: log, Node: name, Others: others, File: filepath.Join(dir, alerts.FileName)})
	machine := backups.Machine{FS: fsys, NodeDir: dir, DataDirs: func() []string { return dataDirs(n) }}
	var running sync.WaitGroup
	defer running.Wait()
	running.Go(func() { alerter.Run(ctx) })
	runner.Runner{
		Client: own, Keys: keys, Log: log, Node: name, Others: others, Defined: alerter.Define, Disks: n,
		Kinds: map[job.Kind]runner.Open{
			job.Mirror: mirror.Open, job.FileSystemMirror: mirror.Open, job.Notification: notify.Opener(n.Denied),
			job.Lifecycle: expiry.Open, job.Backup: machine.Open, job.Alerts: alerter.Open,
		},
	}.Run(ctx)
}

// dataDirs implements [backups.Machine.DataDirs].
func dataDirs(n *node.Node) (dirs []string) {
	for _, b := range n.Status().Backends {
		if !b.Hung {
			dirs = append(dirs, b.Dir)
		}
	}
	for _, b := range n.Layout().Backends {
		if b.Node != n.ID() && b.Dir != "" { // Several nodes may share the machine.
			dirs = append(dirs, b.Dir)
		}
	}
	return dirs
}

// Repositories implements metrics.RepositorySource.
func (m *instrumentedNode) Repositories(ctx context.Context) (backupplan.Known, error) {
	if m.Peer().Layout() == nil {
		return nil, nil
	}
	return backupplan.ReadKnown(ctx, client.Hosted(m.Peer()).Session(client.SessionOptions{}))
}

// Jobs implements metrics.JobSource.
func (m *instrumentedNode) Jobs(ctx context.Context) ([]job.Status, error) {
	if m.Peer().Layout() == nil {
		return nil, nil
	}
	return job.Store{Session: client.Hosted(m.Peer()).Session(client.SessionOptions{})}.Statuses(ctx)
}
