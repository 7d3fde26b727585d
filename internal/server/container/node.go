package container

import (
	"context"
	"log/slog"
	"strings"
	"sync"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/event"
	"github.com/foci-store/foci/internal/base/files"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/server/credential"
	"github.com/foci-store/foci/internal/server/hostenv"
	"github.com/foci-store/foci/internal/server/settings"
	"github.com/foci-store/foci/internal/transport/auth"
)

const (
	// usualReplicas is the number of replicas to which a cluster grows, unless its settings name another number.
	usualReplicas = 3
	// startupWait limits how long S3 and readiness wait for the node to join, and for the declared users and buckets.
	startupWait = time.Minute
	// upkeepEvery is the interval at which the node checks its credential, its certificate and its declared secrets.
	upkeepEvery = time.Minute
)

// Node is a node whose volume has been prepared.
type Node struct {
	// ConfigFile is the path of the node's configuration file.
	ConfigFile string
	Placing    Placing

	host   hostenv.Host
	vol    *volume
	config *settings.Node
	log    *slog.Logger

	groups int // groups is the number of default groups to which a manual cluster grows.
	disks  int
	limit  diskLimit
	// isNewDir is the result of [Node.IsNewDir].
	isNewDir bool
	// machine is nil unless the node has named disks.
	machine *machine
	// pickGroup returns the group in which the node joins a layout, or 0 for automatic placement.
	pickGroup func(context.Context, *layout.Layout) (foci.Group, error)
	// declared returns the users and buckets. If some secrets are missing, it returns the rest and an error.
	declared func() (*Declaration, error)
	// upkeep, unless it is nil, runs when the node has started, and then periodically.
	upkeep func(context.Context)

	probation probation

	served    *node.Node // served is nil until the node has started.
	stopTasks context.CancelFunc
	tasks     sync.WaitGroup
}

// Started starts the background tasks. It returns when the node is in the layout and the declared users and buckets exist,
// so that the first S3 request finds them. If the cluster is not ready for that, Started returns after a minute.
// It fails if the node must not serve.
func (n *Node) Started(ctx context.Context, served *node.Node, log *slog.Logger) error {
	n.served, n.log = served, event.Of(log, event.Role)
	ctx, n.stopTasks = context.WithCancel(ctx)
	if err := n.beginProbation(ctx); err != nil {
		return err
	}
	if err := n.vol.update(func(s *volumeState) { s.Blank, s.New = "", false }); err != nil {
		n.log.Warn("cannot save the state of the volume", "err", err)
	}
	placed, markPlaced := context.WithTimeout(ctx, startupWait)
	applied, markApplied := context.WithTimeout(ctx, startupWait)
	n.tasks.Go(func() {
		defer markPlaced()
		for ok := n.takePlace(ctx, markPlaced); ok; ok = wait.For(ctx, upkeepEvery) {
			n.applyLimit(ctx)
		}
	})
	n.tasks.Go(func() {
		defer markApplied()
		for ok := true; ok; ok = wait.For(ctx, upkeepEvery) {
			n.provision(ctx)
			markApplied()
		}
	})
	n.tasks.Go(func() {
		for ok := true; ok; ok = n.awaitUpkeep(ctx) {
			n.renewCredential()
			if n.upkeep != nil {
				n.upkeep(ctx)
			}
		}
	})
	<-placed.Done()
	<-applied.Done()
	return nil
}

// stop ends the background tasks. It must not run at the same time as [Node.Started].
func (n *Node) stop() {
	if n.stopTasks != nil {
		n.stopTasks()
	}
	n.tasks.Wait()
}

// provision applies the declared users and buckets, unless this node has already applied the same declaration. A node
// that restarts with an outdated declaration therefore does not revert the changes of a newer declaration.
func (n *Node) provision(ctx context.Context) {
	d, err := n.declared()
	if err != nil {
		n.log.Error("a declared user is skipped until its secret is valid", "err", err)
	}
	if err := n.disableUnlisted(ctx, d.Roster); err != nil && ctx.Err() == nil {
		n.log.Error("the users that have left the Helm values cannot be disabled; the node tries again in a minute", "err", err)
	}
	digest := d.Digest()
	if digest == n.vol.state().Applied {
		return
	}
	d.Node = n.served.ID().String()
	err = retry(ctx, n.log, "the declared users and buckets cannot be created yet", func() error {
		keys, err := auth.LoadKeys(files.OS(), n.vol.path(credential.KeyFile), nil)
		if err == nil {
			err = d.Apply(ctx, client.Hosted(n.served.Peer()), keys, n.log)
		}
		if IsRefusal(err) {
			return fatal{err}
		}
		return err
	})
	if err == nil {
		err = n.vol.update(func(s *volumeState) { s.Applied = digest })
	}
	if err != nil && ctx.Err() == nil {
		n.log.Error("a declared user or bucket cannot be applied; the node tries again in a minute", "err", err)
	}
}

// disableUnlisted disables the users that were removed from a pod's values, unless this node has already applied the
// same roster. A changed Secret does not change the roster. During a rollout, a pod with the former values therefore
// does not disable the users that the new values add.
func (n *Node) disableUnlisted(ctx context.Context, r *Roster) error {
	if r == nil {
		return nil
	}
	listed := r.Release + " " + strings.Join(r.Names, " ")
	if listed == n.vol.state().Roster {
		return nil
	}
	err := retry(ctx, n.log, "the users that have left the Helm values cannot be disabled yet", func() error {
		err := r.disableUnlisted(ctx, client.Hosted(n.served.Peer()), n.log)
		if IsRefusal(err) {
			return fatal{err}
		}
		return err
	})
	if err != nil {
		return err
	}
	// Only Apply enables a user that is declared again, so Apply must run even if the declaration has not changed since
	// Apply last completed.
	return n.vol.update(func(s *volumeState) { s.Roster, s.Applied = listed, "" })
}

// awaitUpkeep waits until the upkeep is due, or until a revocation may apply to the administrator's credential. It returns
// false if ctx ends first.
func (n *Node) awaitUpkeep(ctx context.Context) bool {
	select {
	case <-time.After(upkeepEvery):
	case <-n.served.RevocationsChanged():
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

// revocations returns the entries that the cluster has revoked, or nil until the node has started.
func (n *Node) revocations() []string {
	if n.served == nil {
		return nil
	}
	return n.served.Revocations()
}

func (n *Node) renewCredential() {
	keys, err := readKeys(n.vol.dir)
	if keys != nil {
		err = n.vol.renewCredential(keys[0], n.revocations())
	}
	if err != nil {
		n.log.Warn("cannot renew the administrator's credential on the volume", "err", err)
	}
}

// IsNewDir reports whether the node's directory had no layout before this start.
func (n *Node) IsNewDir() bool { return n.isNewDir }
