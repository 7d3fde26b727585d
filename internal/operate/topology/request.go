package topology

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// Request is a layout change that an operator wants to make.
type Request struct {
	LayoutChange
	Warning string // Warning describes what is removed. If it is not empty, the change needs confirmation.
}

// Removes reports whether the request removes a backend or its node.
func (q *Request) Removes(b *LayoutBackend) bool {
	return slices.Contains(q.Remove, b.ID) || slices.Contains(q.RemoveNodes, b.Node)
}

// IsPlanned reports whether automatic placement carries out the request.
func (q *Request) IsPlanned(l *LayoutStatus) bool {
	if q.Placement != "" || !l.Automatic {
		return q.Placement == PlacementAutomatic
	}
	return len(q.Limits) > 0 || slices.ContainsFunc(q.AddBackends, func(b NewBackend) bool { return b.Group == 0 }) ||
		slices.ContainsFunc(l.Backends, func(b LayoutBackend) bool {
			return !b.Disk.IsZero() && q.Removes(&b) || b.Leaving && b.ID == q.Cancel
		})
}

// Disk describes a backend to add. A zero Dir or Weight selects the default. In an automatic cluster, a zero
// Group leaves the placement to Foci.
type Disk struct {
	Group  foci.Group
	Dir    string
	Weight uint32
	Limit  int64
}

func (d Disk) on(node foci.NodeID) []NewBackend {
	return []NewBackend{{Node: node, Group: d.Group, Dir: d.Dir, Weight: d.Weight, Limit: d.Limit}}
}

// ParseWeight parses the weight of a backend.
func ParseWeight(text string) (uint32, error) {
	n, err := strconv.ParseUint(text, 10, 32)
	if err != nil || n == 0 || n > ring.MaxWeight {
		return 0, foci.Errorf(foci.Invalid, "want 1 to %d", ring.MaxWeight)
	}
	return uint32(n), nil
}

// AddNode returns the request that adds a running member, given by its address or a prefix of its ID.
// In a manual cluster, a zero Disk adds no backend. In an automatic cluster, a Disk without a group and a directory
// stands for all directories in the node's configuration, or else for one disk in the node's own directory.
func AddNode(ctx context.Context, cl *client.Client, l *LayoutStatus, member, name string, disks ...Disk) (*Request, error) {
	if !l.Automatic && slices.ContainsFunc(disks, func(d Disk) bool { return d.Group == 0 && d != Disk{} }) {
		return nil, foci.Errorf(foci.Invalid, "a directory and a weight configure a backend: give its group too")
	}
	r, err := findNewMember(ctx, cl, l, member)
	if err != nil {
		return nil, err
	}
	n := NewNode{ID: r.ID, Name: cmp.Or(name, "node-"+r.ID.Short())}
	for _, addr := range r.Addrs {
		n.Addrs = append(n.Addrs, addr.Addr)
	}
	q := &Request{LayoutChange: LayoutChange{AddNodes: []NewNode{n}}}
	for _, disk := range disks {
		var m status.Measurement
		switch {
		case disk.Group == 0 && !l.Automatic:
			continue
		case disk.Group == 0 && disk.Dir == "":
			if err := peer.Of(cl).AskNewNode(ctx, r.ID, wire.AskMeasure, &m); err != nil {
				return nil, foci.Errorf(foci.KindOf(err), "the new node has not listed its directories; check that it is reachable and runs this release: %w", err)
			}
		}
		if len(m.Dirs) == 0 {
			m.Dirs = []status.DirSpace{{Dir: disk.Dir}}
		}
		for _, d := range m.Dirs {
			disk.Dir = d.Dir
			q.AddBackends = append(q.AddBackends, disk.on(r.ID)...)
		}
	}
	return q, nil
}

// DrainNode returns the request that removes all backends of a node, and keeps the node in the layout.
func DrainNode(l *LayoutStatus, node string) (*Request, error) {
	n, err := FindNode(l, node)
	if err != nil {
		return nil, err
	}
	q := new(Request)
	for _, b := range l.Disks() {
		if b.Node == n.ID {
			q.Remove = append(q.Remove, b.ID)
		}
	}
	if len(q.Remove) == 0 {
		return nil, &foci.Error{Kind: foci.Invalid, Where: "node " + n.Name, Msg: "has no backends, so there is nothing to drain", Fix: "run foci node remove to remove the node"}
	}
	q.Warning = fmt.Sprintf("this removes all %d backends of node %s", len(q.Remove), n.Name)
	return q, nil
}

// RemoveNode returns the request that removes a node with all its backends.
func RemoveNode(l *LayoutStatus, node string) (*Request, error) {
	return RemoveNodes(l, []string{node}, false)
}

// RemoveNodes returns the request that removes several nodes in one change. If the lost argument is true, the change
// does not wait for the data of those nodes.
func RemoveNodes(l *LayoutStatus, nodes []string, lost bool) (*Request, error) {
	var ids []foci.NodeID
	var names []string
	for _, node := range nodes {
		n, err := FindNode(l, node)
		if err != nil {
			return nil, err
		}
		ids, names = append(ids, n.ID), append(names, n.Name)
	}
	warning := "this removes node " + names[0] + " with all its backends"
	if len(names) > 1 {
		warning = "this removes nodes " + strings.Join(names, ", ") + " with all their backends"
	}
	if lost {
		return &Request{LayoutChange{LostNodes: ids}, warning + ", and accepts the loss of writes that no other node has, and of objects with too few shards"}, nil
	}
	return &Request{LayoutChange{RemoveNodes: ids}, warning}, nil
}

// AddBackend returns the request that adds a backend to a node of the layout.
func AddBackend(l *LayoutStatus, node string, disk Disk) (*Request, error) {
	n, err := FindNode(l, node)
	if err != nil {
		return nil, err
	}
	if disk.Group == 0 && !l.Automatic {
		return nil, foci.Errorf(foci.Invalid, "the group is missing: give the group that the backend joins")
	}
	return &Request{LayoutChange: LayoutChange{AddBackends: disk.on(n.ID)}}, nil
}

// RemoveBackend returns the request that removes a backend, given by a prefix of its ID.
func RemoveBackend(l *LayoutStatus, backend string) (*Request, error) {
	b, err := FindBackend(l, backend)
	if err != nil {
		return nil, err
	}
	warning := fmt.Sprintf("this removes backend %s of node %s", b.ID.Short(), b.Name)
	if b.Disk == b.ID {
		warning = fmt.Sprintf("this removes disk %s of node %s, with all backends in its directory", b.ID.Short(), b.Name)
	}
	return &Request{LayoutChange{Remove: []foci.BackendID{b.ID}}, warning}, nil
}
