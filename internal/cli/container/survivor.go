package container

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/node/identity"
	"github.com/foci-store/foci/internal/protocol/report"
)

// This file implements foci survive. The command runs the node itself, because a node without a majority of its disks
// accepts no layout change, and no request can lift that rule. Lowering the number of replicas is an administrator's
// ordinary change, which compliance retention refuses. After an interruption, the command continues where it has stopped.

const (
	// silenceFor is how long the other machine must stay silent. A node that has just started needs time to connect.
	silenceFor = 5 * time.Second
	survivalBy = "foci survive"
)

// Loss describes what foci survive gives up.
type Loss struct {
	// Machine names the other of two machines. If it is empty, Disks describes the lost disks of the only machine.
	Machine string
	Disks   []string
	// MayLoseWrites reports that the lost hardware may have had the only copies of some acknowledged writes.
	MayLoseWrites bool

	node  foci.NodeID
	disks []foci.BackendID
}

// LostDisks returns the value for [node.Config.LostDisks].
func (n *Node) LostDisks() []foci.BackendID {
	if n.machine == nil || n.machine.loss == nil {
		return nil
	}
	return n.machine.loss.disks
}

// planLoss decides what foci survive gives up, and asks the operator. The lost disks lose their paths, so that the node
// cannot open them, and so that a blank directory at such a path becomes a new disk.
func (m *machine) planLoss(l *layout.Layout) error {
	a := assignDisks(l, &m.id, m.vol.dir, cloneDisks(m.named))
	lacking, hasMajority := a.lacking(l)
	loss := new(Loss)
	switch own := slices.Index(l.NodeIDs(), m.id.Node); {
	case own < 0, len(l.Nodes) > 2, !l.IsAutomatic():
		return refuseSurvival("the command applies only to a member of an automatic cluster with one or two machines")
	case len(lacking) == len(identity.DataDisks(l, m.id.Node)):
		return errors.Join(append(m.troubles(), foci.Errorf(foci.Invalid, "no named directory holds data of this machine: name the surviving disks"))...)
	case len(l.Nodes) == 2 && len(lacking) > 0:
		return refuseSurvival("this machine lacks a disk, which may have the last copy of some data")
	case len(l.Nodes) == 2:
		loss.Machine, loss.node = l.Nodes[1-own].Name, l.Nodes[1-own].ID
		lacking = identity.DataDisks(l, loss.node)
	case hasMajority:
		return refuseSurvival("more than half of the machine's disks are present, so nothing needs to be given up")
	default:
		loss.disks = lacking
		for _, id := range lacking {
			loss.Disks = append(loss.Disks, describeDisk(id, a.paths[id]))
		}
		m.id.Backends = maps.Clone(m.id.Backends)
		maps.DeleteFunc(m.id.Backends, func(_ string, id foci.BackendID) bool { return slices.Contains(lacking, id) })
	}
	loss.MayLoseWrites = slices.ContainsFunc(l.Placements(), func(p layout.Placement) bool {
		return len(lacking) > foci.Quorum.Need(len(p.Groups))-max(1, int(p.Code.Data))
	})
	m.loss = loss
	return m.env.confirm(loss)
}

func cloneDisks(disks []*disk) (all []*disk) {
	for _, d := range disks {
		all = append(all, new(*d))
	}
	return all
}

func describeDisk(id foci.BackendID, path string) string {
	if path == "" {
		return id.Short()
	}
	return id.Short() + " (" + path + ")"
}

func refuseSurvival(why string) error {
	return &foci.Error{Kind: foci.Invalid, Msg: why, Fix: "start the node as usual, and follow foci doctor"}
}

// Survive removes the lost hardware from the layout of a started node. It returns once no quorum depends on that
// hardware. Data may still be moving to new disks.
func (n *Node) Survive(ctx context.Context, served *node.Node, log *slog.Logger) error {
	n.served, n.log = served, log
	m := n.machine
	cl, err := n.dial(ctx, n.ownRemote())
	if err != nil {
		return err
	}
	defer cl.Close()
	steps := []func(context.Context, *client.Client) error{m.takeOverKeepers, m.resumeHealing, m.addReplacements, m.removeLost, m.awaitRemoval}
	for _, step := range steps {
		err := retry(ctx, log, "waiting for the cluster", func() error {
			ctx, cancel := context.WithTimeout(ctx, changeTimeout)
			defer cancel()
			err := step(ctx, cl)
			if kind := foci.KindOf(err); (kind == foci.Denied || kind == foci.Invalid) && !errors.Is(err, layout.ErrChanging) {
				return fatal{err}
			}
			return err
		})
		if errors.Is(err, foci.ErrLocked) {
			return foci.Errorf(foci.Denied, "%w; repeat the command with an empty replacement disk added to the list", err)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// takeOverKeepers makes sure that the other machine is silent, and that layout changes need only this machine.
func (m *machine) takeOverKeepers(ctx context.Context, cl *client.Client) error {
	if m.loss.node.IsZero() {
		return nil
	}
	for end := time.Now().Add(silenceFor); time.Now().Before(end) && wait.For(ctx, silenceFor/50); {
		if m.served.Peer().Ask(ctx, m.loss.node, status.AskNode, new(report.NodeReport)) == nil {
			return &foci.Error{Kind: foci.Denied, Msg: "the machine " + m.loss.Machine + " still responds, so nothing was changed", Fix: "start this node as usual"}
		}
	}
	if _, err := cl.RecoverLayout(ctx, m.id.Node, false, survivalBy); foci.KindOf(err) != foci.Denied { // Denied means that the keepers work.
		return err
	}
	return nil
}

// resumeHealing ends every pause of healing, because healing carries out the removal.
func (m *machine) resumeHealing(ctx context.Context, cl *client.Client) error {
	l := m.served.Layout()
	if !l.HealingPolicy().Enabled {
		m.log.Warn("healing is turned on, because it removes the lost copy")
		if _, err := cl.Admin().SetHealing(ctx, client.HealingChange{Enabled: new(true), Why: survivalBy}); err != nil {
			return err
		}
	}
	if len(l.Maintenance) == 0 {
		return nil
	}
	return cl.Admin().EndMaintenance(ctx, client.MaintenanceOptions{Why: survivalBy})
}

// addReplacements adds the blank directories, and waits until they serve.
func (m *machine) addReplacements(ctx context.Context, _ *client.Client) error {
	if err := m.addDisks(ctx); err != nil {
		return err
	}
	reports := m.served.Status().Backends
	for _, dir := range m.fresh {
		if !slices.ContainsFunc(reports, func(b report.BackendReport) bool { return b.Dir == dir && b.NotReady == "" }) {
			return foci.Errorf(foci.NotReady, "the disk %s is not ready yet", dir)
		}
	}
	return nil
}

// removeLost gives the lost slots to the remaining disks if there are enough disks. Otherwise it lowers the number of replicas.
func (m *machine) removeLost(ctx context.Context, cl *client.Client) error {
	l := m.served.Layout()
	working := 0
	for _, b := range m.served.Status().Backends {
		if lb := l.Backend(b.ID); lb != nil && lb.IsMain() && b.NotReady == "" {
			working++
		}
	}
	widest := slices.MaxFunc(l.Placements(), func(a, b layout.Placement) int { return len(a.Groups) - len(b.Groups) })
	change := client.LayoutChange{Remove: m.remainingLoss(l), AcceptLower: true, Why: survivalBy}
	if l.Node(m.loss.node) != nil {
		change.RemoveNodes = []foci.NodeID{m.loss.node}
	}
	switch {
	case len(change.Remove)+len(change.RemoveNodes) == 0:
		return nil
	case working >= len(widest.Groups):
		return m.served.ReplaceLost(ctx, m.loss.node, survivalBy)
	case m.loss.MayLoseWrites:
		return foci.Errorf(foci.Invalid, "the data needs %d disks, and %d work: repeat the command with empty replacement disks added to the list", len(widest.Groups), working)
	}
	_, err := cl.ChangeLayout(ctx, &change)
	return err
}

// remainingLoss returns the lost disks that a layout still lists.
func (m *machine) remainingLoss(l *layout.Snapshot) []foci.BackendID {
	return slices.DeleteFunc(slices.Clone(m.loss.disks), func(id foci.BackendID) bool { return l.Backend(id) == nil })
}

func (m *machine) awaitRemoval(ctx context.Context, cl *client.Client) error {
	l := m.served.Layout()
	if len(m.remainingLoss(l)) == 0 && l.Node(m.loss.node) == nil {
		return nil
	}
	why := "the lost copy is being removed"
	if h, err := cl.Admin().Healing(ctx); err == nil && len(h.Waits) > 0 {
		why = fmt.Sprint(why, ": ", h.Waits[0].Why)
	}
	return foci.Errorf(foci.NotReady, "%s", why)
}
