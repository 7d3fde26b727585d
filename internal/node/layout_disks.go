package node

import (
	"context"
	"maps"
	"path/filepath"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/healplan"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/core/healing"
	"github.com/foci-store/foci/internal/node/groupcheck"
	"github.com/foci-store/foci/internal/node/healer"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// checkDiskChange checks a request that automatic placement carries out. It returns the impact only for a dry run, or
// if the request may take space away.
func (ls *layoutService) checkDiskChange(ctx context.Context, dc *groupcheck.DiskChange, commit bool) (*report.LayoutImpact, error) {
	needsImpact := !commit || dc.Shrinks()
	dc.Seen = &healplan.Observation{Up: map[foci.NodeID]bool{}, Disks: map[foci.BackendID]healing.Disk{}, Places: layout.Places{}}
	if needsImpact {
		dc.Seen = ls.observeDisks(ctx, dc.Base)
	}
	dc.Expected = new(*dc.Seen)
	dc.Expected.Disks = maps.Clone(dc.Seen.Disks)
	if err := ls.measureNewDisks(ctx, dc); err != nil || !needsImpact {
		return nil, err
	}
	for id, limit := range dc.Request.Limits {
		ls.measureLimit(ctx, dc, id, limit)
	}
	impact, err := dc.Check(ctx, inventoryTaker{ls})
	if err == nil && commit && impact.LowersRedundancy && !dc.Request.AcceptLower {
		err = &foci.Error{
			Kind: foci.PreconditionFailed, Msg: "the change lowers the redundancy, and has not been confirmed",
			Fix: "first add another disk, or check the preview and confirm the change with --yes (AcceptLower in Go)",
		}
	}
	return impact, err
}

// observeDisks omits the new disks that their nodes are still creating, so that those disks count as working.
func (ls *layoutService) observeDisks(ctx context.Context, l *layout.Snapshot) *healplan.Observation {
	seen := healer.Observe(ctx, ls.observer, l, nil)
	for _, b := range l.Backends {
		if state := seen.Disks[b.ID].State; b.Group == layout.SpareGroup && seen.Up[b.Node] && (state == healing.Unknown || state == healing.Recovering) {
			delete(seen.Disks, b.ID)
		}
	}
	return seen
}

// downDisks returns the planned disks that must not take over from lost disks.
func (ls *layoutService) downDisks(ctx context.Context, l *layout.Snapshot) (down []foci.BackendID) {
	if !l.IsAutomatic() {
		return nil
	}
	seen := ls.observeDisks(ctx, l)
	for _, b := range l.Backends {
		if d, isSeen := seen.Disks[b.ID]; isSeen && b.IsMain() && d.State != healing.Serving && d.State != healing.Recovering {
			down = append(down, b.ID)
		}
	}
	return down
}

// measureNewDisks adds the new disks and their places to dc.Expected, as far as their nodes respond. It fails if a node
// cannot use a directory.
func (ls *layoutService) measureNewDisks(ctx context.Context, dc *groupcheck.DiskChange) error {
	unnamed := map[foci.NodeID]int{} // unnamed counts each node's new disks for which the node chooses the directory.
	for _, b := range dc.Next.Backends {
		if dc.Base.Backend(b.ID) != nil {
			continue
		}
		m, i := ls.measure(ctx, b.Node, b.Dir), 0
		if m == nil {
			continue
		}
		if b.Dir == "" && len(m.Dirs) > 0 && m.Dirs[0].Dir != "" {
			i = unnamed[b.Node]
			unnamed[b.Node]++
		}
		where := "node " + dc.Next.Nodes[slices.Index(dc.Next.NodeIDs(), b.Node)].Name
		switch {
		case i >= len(m.Dirs):
			return &foci.Error{Kind: foci.Invalid, Where: where, Msg: "the node has no free directory", Fix: "name a directory with --dir"}
		case m.Dirs[i].Refusal != "":
			return &foci.Error{Kind: foci.Invalid, Where: where, Msg: m.Dirs[i].Refusal}
		case m.Dirs[i].Error != "":
			return &foci.Error{
				Kind: foci.Invalid, Where: m.Dirs[i].Dir + " of " + where, Msg: m.Dirs[i].Error,
				Fix: "choose another directory, or empty this directory if its content is no longer needed; a removed disk keeps some files, and must be emptied before you add it again",
			}
		}
		dc.Expected.Up[b.Node], dc.Expected.Places[b.Node] = true, m.Place
		if m.Dirs[i].Total > 0 {
			dc.Expected.Disks[b.ID] = limited(healing.Disk{State: healing.Serving}, m.Dirs[i], b.Limit, 0)
		}
	}
	return nil
}

// measureLimit sets the space that a disk has under a new limit. The disk's own report is capped at the old limit.
func (ls *layoutService) measureLimit(ctx context.Context, dc *groupcheck.DiskChange, id foci.BackendID, limit int64) {
	b, d := dc.Base.Backend(id), dc.Seen.Disks[id]
	if b == nil || d.State != healing.Serving {
		return
	}
	dir, space := ls.backends.dirs()[id], status.DirSpace{Total: d.Total, Free: d.Free, Device: d.Device}
	var node report.NodeReport
	if b.Node != ls.self && ls.peer.Load().Ask(ctx, b.Node, status.AskNode, &node) == nil {
		if i := slices.IndexFunc(node.Backends, func(r report.BackendReport) bool { return r.ID == id }); i >= 0 {
			dir = node.Backends[i].Dir
		}
	}
	// A node measures only unused directories, so ask for a subdirectory. The subdirectory need not exist.
	if m := ls.measure(ctx, b.Node, filepath.Join(dir, "unused")); dir != "" && m != nil && len(m.Dirs) == 1 && m.Dirs[0].Device == d.Device {
		space = m.Dirs[0]
	}
	var stored int64
	for _, part := range dc.Base.BackendsOn(id) {
		stored += dc.Seen.Disks[part.ID].Stored
	}
	dc.Expected.Disks[id] = limited(d, space, limit, stored)
}

// limited returns a disk's report with its space reduced to what a limit allows. The Free field is negative if the disk
// uses more than the limit.
func limited(d healing.Disk, space status.DirSpace, limit, stored int64) healing.Disk {
	d.Total, d.Free, d.Device = space.Total, space.Free, space.Device
	if limit != 0 {
		d.Total = min(d.Total, limit-layout.DiskReserve)
		d.Free = min(d.Free, d.Total-stored)
	}
	return d
}

// measure asks a node to describe a directory. It returns nil if the node does not respond.
func (ls *layoutService) measure(ctx context.Context, node foci.NodeID, dir string) *status.Measurement {
	if node == ls.self {
		return ls.backends.measureDirs(dir)
	}
	m := new(status.Measurement)
	if len(ls.silentNodes(ctx, []foci.NodeID{node})) > 0 || ls.peer.Load().Ask(ctx, node, wire.AskMeasure+dir, m) != nil {
		return nil
	}
	return m
}

// checkDisks applies the rules for new disks and limits that need more than the layout. The layout may omit a
// directory, or name it by a relative path.
func (ls *layoutService) checkDisks(l *layout.Snapshot, next *layout.Layout) error {
	dirs, taken := ls.backends.dirs(), map[string]bool{}
	for _, dir := range dirs {
		taken[dir] = true
	}
	for i := range next.Backends {
		b := &next.Backends[i]
		old := l.Backend(b.ID)
		if err := layout.CheckLimit(b.Limit); err != nil && b.Limit != 0 && (old == nil || old.Limit != b.Limit) {
			return err
		}
		if old != nil || b.Node != ls.self {
			continue
		}
		dirs[b.ID] = ls.cfg.freeDir(next, b, taken)
		taken[dirs[b.ID]] = true
		if err := next.CheckNesting(b, dirs); err != nil {
			return err
		}
	}
	return nil
}
