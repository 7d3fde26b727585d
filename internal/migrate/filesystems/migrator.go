package filesystems

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/core/backoff"
	"github.com/foci-store/foci/internal/filesys/volume"
)

const (
	// checkInterval is the time between two searches of the layout.
	checkInterval = 2 * time.Second
	// upgradeTimeout limits one attempt, so that a stuck file system does not block the others forever.
	upgradeTimeout = 4 * time.Hour
)

// retries spaces the attempts for one file system, because each attempt may pause its mounts.
var retries = backoff.Policy{First: checkInterval, Max: 10 * time.Minute}

// Migrator upgrades all file systems of a cluster.
//
// It checks each file system once even if the layout flags the bucket as upgraded, because earlier releases set the
// flag before they upgraded the file system. After that check, it trusts the flag in the layout, so an idle cluster
// gets no requests. A restored file system has no flag.
type Migrator struct {
	client *client.Client
	log    *slog.Logger
	states map[string]state // states has an entry for each file system of the layout that has had an attempt.
}

// state is the outcome of the attempts for one file system.
type state struct {
	isDone   bool
	failures int       // failures counts the consecutive attempts that have failed.
	retryAt  time.Time // retryAt is the earliest time of the next attempt.
}

// NewMigrator returns a migrator. The client needs the rights of a node or an administrator.
func NewMigrator(c *client.Client, log *slog.Logger) *Migrator {
	return &Migrator{client: c, log: log, states: map[string]state{}}
}

// Run upgrades file systems until ctx ends. Every node calls Run, but only the first node of the layout that is up
// does the work.
func (m *Migrator) Run(ctx context.Context, self foci.NodeID) {
	for wait.For(ctx, checkInterval) {
		if peer.Of(m.client).IsFirstUp(self) {
			m.check(ctx, time.Now)
		}
	}
}

// check makes one attempt for each file system that may need an upgrade.
func (m *Migrator) check(ctx context.Context, now func() time.Time) {
	buckets := peer.Of(m.client).Layout().Buckets
	maps.DeleteFunc(m.states, func(name string, _ state) bool { return !buckets[name].FileSystem })
	for name, b := range buckets {
		s := m.states[name]
		if !b.FileSystem || b.Creating != nil || s.isDone && b.FileSystemFormat != 0 || now().Before(s.retryAt) {
			continue
		}
		limited, cancel := context.WithTimeout(ctx, upgradeTimeout)
		upgraded, err := Upgrade(limited, m.client, name)
		cancel()
		switch {
		case ctx.Err() != nil:
			return
		case errors.Is(err, volume.ErrNotFormatted) && b.FileSystemFormat == 0:
			// A restore or a removal is unfinished. The bucket has no flag, so the next check examines it again.
			m.states[name] = state{}
		case err != nil:
			// Most file systems need no upgrade, so the outage at the start of a cluster is not worth a warning. A
			// flagged bucket without a superblock gets no warning either, because a restore may still fill the bucket
			// with format 1.
			if s.failures > 0 && foci.KindOf(err) != foci.NoQuorum && !errors.Is(err, volume.ErrNotFormatted) {
				m.log.Warn("cannot upgrade a file system yet; will retry", "bucket", name, "err", err)
			}
			m.states[name] = state{failures: s.failures + 1, retryAt: now().Add(retries.Delay(s.failures))}
		default:
			m.states[name] = state{isDone: true}
			if upgraded {
				m.log.Info("upgraded a file system to format 2", "bucket", name)
			}
		}
	}
}
