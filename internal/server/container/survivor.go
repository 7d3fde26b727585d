package container

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/core/startup"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/report"
)

// This file implements foci survive. The command runs the node itself, because a node without a majority of its disks
// accepts no layout change, and no request can lift that rule. The command lowers the number of replicas through an
// ordinary administrator's change, so compliance retention can refuse that step. After an interruption, the command
// continues where it has stopped.

const (
	// silenceFor is how long the other machine must fail to respond. A node that has just started needs time to
	// connect.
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
}

func describeLoss(p *startup.Plan) *Loss {
	loss := &Loss{Machine: p.Loss.Machine.Name, MayLoseWrites: p.Loss.MayLoseWrites}
	for _, id := range p.Loss.Disks {
		text := id.Short()
		if path := p.Disks[id].Path; path != "" {
			text += " (" + path + ")"
		}
		loss.Disks = append(loss.Disks, text)
	}
	return loss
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
	steps := []func(context.Context, *client.Client) error{
		m.checkSilence, m.checkRemoval, // All checks come first, because the later steps change the layout.
		m.takeOverKeepers, m.resumeHealing, m.addReplacements, m.removeLost, m.awaitRemoval,
	}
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

// checkSilence makes sure that the other machine does not respond. The start has dialed that machine's recorded addresses, but
// the machine may have another address, from which it connects to this node.
func (m *machine) checkSilence(ctx context.Context, _ *client.Client) error {
	other := m.plan.Loss.Machine
	for end := time.Now().Add(silenceFor); !other.ID.IsZero() && time.Now().Before(end) && wait.For(ctx, silenceFor/50); {
		if m.served.Peer().Ask(ctx, other.ID, status.AskNode, new(report.NodeReport)) == nil {
			return startup.RefuseRunning(other)
		}
	}
	return nil
}

// checkRemoval checks two facts that the start could not know: that the disks have opened, and that no version has
// compliance retention.
func (m *machine) checkRemoval(ctx context.Context, cl *client.Client) error {
	l := m.served.Layout()
	for _, b := range m.served.Status().Backends {
		isNeeded := slices.ContainsFunc(m.plan.Layout.Disks, func(d startup.Disk) bool { return d.ID == b.ID && d.HasRanges }) && m.plan.Disks[b.ID].Withheld == nil
		switch {
		case isNeeded && b.Opening != "":
			return foci.Errorf(foci.NotReady, "the disk %s is not ready yet: %s", b.Dir, b.NotReady)
		case isNeeded && b.Disk != "":
			return &foci.Error{Kind: foci.Invalid, Where: b.Dir, Msg: "the disk cannot be used, so nothing was changed: " + b.NotReady, Fix: "repair the disk, or omit it"}
		}
	}
	if change := m.removal(l); m.plan.Loss.Lowers && change != nil {
		_, err := topology.PlanLayout(ctx, cl, change)
		return err
	}
	return nil
}

// takeOverKeepers makes sure that layout changes need only this machine.
func (m *machine) takeOverKeepers(ctx context.Context, cl *client.Client) error {
	if m.plan.Loss.Machine.ID.IsZero() {
		return nil
	}
	_, err := topology.RecoverLayout(ctx, cl, m.plan.Node, false, survivalBy)
	return foci.Except(err, foci.Denied) // Denied means that the keepers work.
}

// resumeHealing ends every pause of healing, because healing carries out the removal.
func (m *machine) resumeHealing(ctx context.Context, cl *client.Client) error {
	l := m.served.Layout()
	if l.Unmigrated != nil { // The migration decides whether healing is on.
		return layout.ErrUnmigrated
	}
	if !l.HealingPolicy().Enabled {
		m.log.Warn("healing is turned on, because it removes the lost copy")
		if _, err := topology.SetHealing(ctx, cl, topology.HealingChange{Enabled: new(true), Why: survivalBy}); err != nil {
			return err
		}
	}
	if len(l.Maintenance) == 0 {
		return nil
	}
	return topology.EndMaintenance(ctx, cl, topology.MaintenanceOptions{Why: survivalBy})
}

// addReplacements adds the blank directories, and waits until they serve.
func (m *machine) addReplacements(ctx context.Context, _ *client.Client) error {
	if err := m.addDisks(ctx); err != nil {
		return err
	}
	reports := m.served.Status().Backends
	for _, dir := range m.plan.Fresh {
		if !slices.ContainsFunc(reports, func(b report.BackendReport) bool { return b.Dir == dir && b.NotReady == "" }) {
			return foci.Errorf(foci.NotReady, "the disk %s is not ready yet", dir)
		}
	}
	return nil
}

// removeLost lowers the number of replicas, or gives the lost slots to the remaining disks.
func (m *machine) removeLost(ctx context.Context, cl *client.Client) (err error) {
	switch change := m.removal(m.served.Layout()); {
	case change == nil:
	case m.plan.Loss.Lowers:
		_, err = topology.ChangeLayout(ctx, cl, change)
	default:
		err = m.served.ReplaceLost(ctx, m.plan.Loss.Machine.ID, survivalBy)
	}
	return err
}

// removal returns the change that removes the lost hardware, or nil if the layout lists none of that hardware.
func (m *machine) removal(l *layout.Snapshot) *topology.LayoutChange {
	change := &topology.LayoutChange{AcceptLower: true, Why: survivalBy}
	change.Remove = slices.DeleteFunc(slices.Clone(m.plan.Loss.Disks), func(id foci.BackendID) bool { return l.Backend(id) == nil })
	if other := m.plan.Loss.Machine.ID; l.Node(other) != nil {
		change.RemoveNodes = []foci.NodeID{other}
	}
	if len(change.Remove)+len(change.RemoveNodes) == 0 {
		return nil
	}
	return change
}

func (m *machine) awaitRemoval(ctx context.Context, cl *client.Client) error {
	if m.removal(m.served.Layout()) == nil {
		return nil
	}
	why := "the lost copy is being removed"
	if h, err := topology.Healing(ctx, cl); err == nil && len(h.Waits) > 0 {
		why = fmt.Sprint(why, ": ", h.Waits[0].Why)
	}
	return foci.Errorf(foci.NotReady, "%s", why)
}
