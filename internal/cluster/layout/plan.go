package layout

import (
	"errors"
	"io"
	"slices"
	"strings"

	"github.com/pelletier/go-toml/v2"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/display"
	"github.com/foci-store/foci/internal/base/files"
	"github.com/foci-store/foci/internal/core/route"
)

// Plan is the content of the nodes file, which an operator writes to create a cluster.
//
//	cluster = "home"
//	replicas = 3                   # optional; or erasure = "4+2"
//	[[node]]
//	name = "a"
//	addr = ["10.0.0.17:1025:2-0"]
//	[[node.backend]]
//	dir = "/srv/foci/a"            # optional
//	limit = "2TB"                  # optional
//
// If the backends have groups, the cluster is manual. Only a manual cluster has weights and default groups, and only an
// automatic cluster has replicas, an erasure code and limits.
type Plan struct {
	Cluster string `toml:"cluster"`
	// DefaultGroups may be empty. A cluster of up to five groups then uses all of its groups, and a larger cluster uses three.
	DefaultGroups []foci.Group `toml:"default_groups"`
	Nodes         []PlanNode   `toml:"node"`

	Replicas int    `toml:"replicas"` // Replicas is 0 for three replicas, or for as many as Erasure needs.
	Erasure  string `toml:"erasure"`  // Erasure is the default code of new buckets, or empty.
}

// PlanNode is one [[node]] table of the nodes file.
type PlanNode struct {
	Name     string          `toml:"name"`
	Addrs    []route.Address `toml:"addr"`
	Backends []PlanBackend   `toml:"backend"`

	place Place
}

// SetPlace names the node's machine and zone, which a nodes file cannot do. The first placement of an automatic
// cluster then needs no moves to survive the loss of a machine.
func (n *PlanNode) SetPlace(p Place) { n.place = p }

// PlanBackend is one [[node.backend]] table of the nodes file.
type PlanBackend struct {
	Group  foci.Group   `toml:"group"`
	Weight uint32       `toml:"weight"` // 0 = DefaultWeight
	Dir    string       `toml:"dir"`
	Limit  display.Size `toml:"limit"` // Limit is 0 for the whole disk.

	size int64
}

// SetSize gives the measured size of an automatically placed disk, so that the first placement needs no moves.
// The layout does not record it, because a recorded size proves that the disk has been created.
func (b *PlanBackend) SetSize(size int64) { b.size = size }

// DefaultWeight is the weight of a backend that has none in the plan.
const DefaultWeight = 100

// ParsePlan parses a nodes file, which is TOML. Errors include the line number.
func ParsePlan(b []byte) (*Plan, error) {
	if len(b) > MaxSize {
		return nil, foci.Errorf(foci.TooLarge, "nodes file of %d bytes, want at most %d", len(b), MaxSize)
	}
	d := toml.NewDecoder(strings.NewReader(string(b)))
	d.DisallowUnknownFields()
	var p Plan
	err := d.Decode(&p)
	var unknown *toml.StrictMissingError
	var bad *toml.DecodeError
	switch {
	case err == nil:
		if err := checkWrittenValues(b); err != nil {
			return nil, err
		}
		return &p, nil
	case errors.As(err, &unknown) && len(unknown.Errors) > 0:
		line, _ := unknown.Errors[0].Position()
		return nil, foci.Errorf(foci.Invalid, "nodes file, line %d: unknown key %q", line, strings.Join(unknown.Errors[0].Key(), "."))
	case errors.As(err, &bad):
		line, _ := bad.Position()
		return nil, foci.Errorf(foci.Invalid, "nodes file, line %d: %w%s", line, err, files.PastedHint(b, line))
	default:
		return nil, foci.Errorf(foci.Invalid, "nodes file: %w", err)
	}
}

// Init returns the first layout of a cluster, which has epoch 1. It generates
// IDs from the random argument (crypto/rand.Reader outside tests) and computes the ring points.
func Init(p *Plan, random io.Reader) (*Layout, error) {
	if err := p.checkKind(); err != nil {
		return nil, err
	}
	l := &Layout{Cluster: p.Cluster}
	l.Epoch, l.DefaultGroups = 1, slices.Clone(p.DefaultGroups)
	for i := range p.Nodes {
		pn := &p.Nodes[i]
		id, err := foci.NewUUID(random)
		if err != nil {
			return nil, err
		}
		l.Nodes = append(l.Nodes, Node{ID: foci.NodeID(id), Name: pn.Name, Addrs: slices.Clone(pn.Addrs)})
		for _, pb := range pn.Backends {
			bid, err := foci.NewUUID(random)
			if err != nil {
				return nil, err
			}
			if pb.Weight == 0 {
				pb.Weight = DefaultWeight
			}
			l.Backends = append(l.Backends, Backend{
				ID: foci.BackendID(bid), Node: foci.NodeID(id), Group: pb.Group, Weight: pb.Weight, Dir: pb.Dir, DiskFields: DiskFields{Limit: int64(pb.Limit)},
			})
		}
	}
	if len(l.DefaultGroups) == 0 {
		l.DefaultGroups = p.chooseDefaultGroups()
	}
	lineage, err := foci.NewUUID(random)
	if err != nil {
		return nil, err
	}
	l.Lineage = lineage
	if p.isAutomatic() {
		if err := (draft{l}).placeFirstDisks(p); err != nil {
			return nil, err
		}
		return l, l.Validate()
	}
	if err := newValidator(l).check(); err != nil {
		return nil, err
	}
	if err := l.place(); err != nil {
		return nil, err
	}
	return l, l.Validate()
}
