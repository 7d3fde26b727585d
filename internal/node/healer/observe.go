package healer

import (
	"context"
	"sync"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/healplan"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/core/healing"
)

// states translates the states in a response. Any other state becomes [healing.Unknown].
var states = map[status.DiskState]healing.State{
	status.DiskServing: healing.Serving, status.DiskRecovering: healing.Recovering, status.DiskFailed: healing.Failed,
	status.DiskEmptied: healing.Emptied, status.DiskBlank: healing.Blank, status.DiskKept: healing.Kept,
}

// Observe asks all nodes at once, so that many hung nodes delay a round no longer than a single hung node would. The
// places of the nodes that are down, and the devices of the disks that have failed, come from the former observation,
// which may be nil.
func Observe(ctx context.Context, host Host, l *layout.Snapshot, former *healplan.Observation) *healplan.Observation {
	if former == nil {
		former = new(healplan.Observation)
	}
	responses := make([]*status.Disks, len(l.Nodes))
	var asking sync.WaitGroup
	for i := range l.Nodes {
		asking.Go(func() {
			if disks, err := host.Disks(ctx, l.Nodes[i].ID); err == nil {
				responses[i] = disks
			}
		})
	}
	asking.Wait()

	o := &healplan.Observation{
		Up: map[foci.NodeID]bool{}, Troubles: map[foci.NodeID]healing.Trouble{},
		Disks: map[foci.BackendID]healing.Disk{}, Places: layout.Places{}, OtherProtocol: map[foci.NodeID]bool{},
	}
	reports := make(map[foci.NodeID]map[foci.BackendID]status.Disk, len(l.Nodes))
	for i, r := range responses {
		id := l.Nodes[i].ID
		place := former.Places[id]
		if r != nil {
			o.Up[id], o.Troubles[id], reports[id] = true, healing.Trouble(r.Trouble), r.Backends
			if r.Place.Machine != "" {
				place = r.Place
			}
		} else if host.SpeaksOtherProtocol(id) {
			o.OtherProtocol[id] = true
		}
		if place.Machine != "" {
			o.Places[id] = place
		}
	}
	for _, backends := range [][]layout.Backend{l.Backends, l.VacantBackends()} {
		for i := range backends {
			b := &backends[i]
			o.Disks[b.ID] = diskOf(reports[b.Node][b.ID], former.Disks[b.ID])
		}
	}
	return o
}

// diskOf converts a node's report, which is zero if the node has not reported the backend.
func diskOf(r status.Disk, former healing.Disk) healing.Disk {
	d := healing.Disk{
		State: states[r.State], IsFailing: r.IsFailing, LacksShards: r.LacksShards, NextBirth: r.NextBirth, Progress: r.Progress,
		Stored: r.Stored, Free: r.Free, Total: r.Total, Device: r.Device, IndexDevice: r.IndexDevice,
	}
	if d.Device == 0 && d.State != healing.Blank {
		d.Device, d.IndexDevice = former.Device, former.IndexDevice
	}
	return d
}
