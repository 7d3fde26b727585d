package node

import (
	"context"
	"errors"
	"fmt"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/core/healing"
	"github.com/foci-store/foci/internal/node/groupcheck"
	"github.com/foci-store/foci/internal/node/healer"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/transport/frame"
)

// Healing returns the figures of automatic healing.
func (n *Node) Healing() healer.Counts { return n.healer.Counts() }

// healerHost implements [healer.Host].
type healerHost struct{ n *Node }

func (h healerHost) ID() foci.NodeID { return h.n.self }

func (h healerHost) Layout() *layout.Snapshot { return h.n.layout.Load() }

func (h healerHost) Leader() foci.NodeID {
	// A leader that waits for its disk never learns that the other keepers have replaced it.
	if k := h.n.layouts.keeper.Load(); k != nil && h.n.layouts.mayLead() {
		return k.Leader()
	}
	return foci.NodeID{}
}

func (h healerHost) Disks(ctx context.Context, node foci.NodeID) (*status.Disks, error) {
	if node == h.n.self {
		return h.n.admin.describeDisks(), nil
	}
	disks := new(status.Disks)
	err := h.n.peer.Load().Ask(ctx, node, status.AskDisks, disks)
	if foci.KindOf(err) == foci.Busy && peer.Answered(err) && h.n.layouts.isUp(node) { // An overloaded node is not down.
		return new(status.Disks), nil
	}
	return disks, err
}

func (h healerHost) SpeaksOtherProtocol(node foci.NodeID) bool {
	return errors.Is(h.n.peer.Load().Paths().WhyDown(node), frame.ErrOtherProtocol)
}

func (h healerHost) Commit(ctx context.Context, base *layout.Snapshot, next *layout.Layout, why string) error {
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	if err := h.n.guard.divergence(); err != nil {
		return err
	}
	if err := base.CheckSuccessor(next); err != nil {
		return err
	}
	if err := groupcheck.CheckHealing(ctx, inventoryTaker{h.n.layouts}, base, next); err != nil {
		return err
	}
	return h.n.layouts.propose(ctx, base, next, why, false)
}

// describeDisks responds to [status.AskDisks].
func (ad *adminService) describeDisks() *status.Disks {
	var node report.NodeReport
	ad.describeBackends(&node)
	trouble := ad.trouble()
	all := &status.Disks{Place: ad.cfg.Place, Trouble: string(trouble), Backends: make(map[foci.BackendID]status.Disk, len(node.Backends))}
	for i := range node.Backends {
		r := &node.Backends[i]
		d := status.Disk{IsFailing: r.Failing != "", LacksShards: r.MissingShards > r.LostRecords, NextBirth: r.NextBirth, Free: int64(r.Free)}
		isBroken := false
		if b := ad.backends.find(r.ID); b.Backend != nil {
			space := b.space()
			d.Stored, d.Free, d.Total, d.Device = int64(r.LogBytes), int64(space.Free), int64(space.Total), space.ID
			// A disk can refuse a large record while its free space exceeds the margin. Healing must still end a move to that disk.
			if b.IsFull() {
				d.Free = 0
			}
			if device := b.IndexDevice(); device != d.Device {
				d.IndexDevice = device
			}
			// If a failing disk can still be read, the moves that retire it can copy from it.
			isBroken = !r.Hung && (b.IsBroken() && !d.IsFailing || ad.backends.lost(r.ID) != nil)
		}
		d.State = diskStateOf(r, isBroken, trouble != "")
		if o := ad.backends.refusal(r.ID).opening; o != nil && d.State == status.DiskRecovering && trouble == "" {
			// OpenPart advances only once per segment, and only during the replay, so the disk's reads count as
			// progress too.
			d.Progress = fmt.Sprint(r.Opening, " ", r.OpenPart, " ", o.disk.Reads())
		}
		all.Backends[r.ID] = d
	}
	return all
}

// trouble returns why the whole node cannot serve, or "". A diverged layout comes first, because it forbids a rebuild.
func (ad *adminService) trouble() healing.Trouble {
	switch {
	case ad.guard.divergence() != nil:
		return healing.DivergedLayout
	case ad.nodeDir.Refusal() != nil:
		return healing.HungDirectory
	case errors.Is(ad.stuckError(), errTooFewCopies):
		return healing.TooFewDisks
	case ad.unsaved.Load() != nil:
		return healing.UnsavedLayout
	case ad.guard.skew.Load() != nil:
		return healing.WrongClock
	case ad.keyFile.report().KeyError != "":
		return healing.NoMasterKey
	}
	return ""
}

// diskStateOf classifies a backend for healing. The argument isBroken reports whether an open backend has lost data or
// cannot write. The argument isOutOfQuorum reports whether the whole node cannot serve, so that its working disks are
// neither sources nor targets.
func diskStateOf(r *report.BackendReport, isBroken, isOutOfQuorum bool) status.DiskState {
	isEmpty := r.Disk == report.DiskBlank || r.Disk == report.DiskEmptied
	switch {
	case r.Disk == report.DiskReturned, r.Disk == report.DiskKept:
		return status.DiskKept
	case r.Hung, isBroken, r.Disk != "" && !isEmpty:
		return status.DiskFailed
	case isOutOfQuorum:
		return status.DiskRecovering
	case r.Disk == report.DiskBlank:
		return status.DiskBlank
	case r.Disk == report.DiskEmptied:
		return status.DiskEmptied
	case r.NotReady != "":
		return status.DiskRecovering
	}
	return status.DiskServing
}

// changeHealing serves an administrator's request to change the policy of healing or a maintenance.
func (ls *layoutService) changeHealing(ctx context.Context, q *status.ChangeRequest, commit bool) (*status.Change, error) {
	policy, m := q.Healing, q.Maintenance
	return epochOf(ls.changeSetting(ctx, commit, q.Why, func(l *layout.Snapshot) (*layout.Layout, error) {
		switch ed := l.EditHealing(); {
		case policy != nil:
			return ed.SetPolicy(policy.Apply(l.HealingPolicy()))
		case m.For == 0:
			return ed.EndMaintenance(m.Node)
		default:
			return ed.BeginMaintenance(m.Node, m.For)
		}
	}))
}
