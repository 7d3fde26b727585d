package layout

import (
	"errors"
	"io"
	"slices"
	"strings"

	"github.com/pelletier/go-toml/v2"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/files"
	"github.com/foci-store/foci/internal/core/route"
	"github.com/foci-store/foci/internal/protocol/feature"
)

// Plan is the content of the nodes file, which an operator writes to create a cluster.
//
//	cluster = "home"
//	default_groups = [1, 2, 3]     # optional: see Plan.DefaultGroups
//	[[node]]
//	name = "a"
//	addr = ["10.0.0.17:1025:2-0"]
//	[[node.backend]]
//	group = 1
//	weight = 100                   # optional: 100
//	dir = "/srv/foci/a"            # optional
type Plan struct {
	Cluster string `toml:"cluster"`
	// DefaultGroups may be empty. A cluster of up to five groups then uses all of its groups, and a larger cluster uses three.
	DefaultGroups []foci.Group `toml:"default_groups"`
	Nodes         []PlanNode   `toml:"node"`
}

// PlanNode is one [[node]] table of the nodes file.
type PlanNode struct {
	Name     string          `toml:"name"`
	Addrs    []route.Address `toml:"addr"`
	Backends []PlanBackend   `toml:"backend"`
}

// PlanBackend is one [[node.backend]] table of the nodes file.
type PlanBackend struct {
	Group  foci.Group `toml:"group"`
	Weight uint32     `toml:"weight"` // 0 = DefaultWeight
	Dir    string     `toml:"dir"`
}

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

// Init returns the first layout of a cluster, which has epoch 1 and the newest feature level. It generates
// IDs from the random argument (crypto/rand.Reader outside tests) and computes the ring points.
func Init(p *Plan, random io.Reader) (*Layout, error) {
	l := &Layout{Cluster: p.Cluster, StoredLevel: StoreLevel(feature.Newest)}
	l.Epoch, l.DefaultGroups, l.Initial = 1, slices.Clone(p.DefaultGroups), feature.Newest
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
			l.Backends = append(l.Backends, Backend{ID: foci.BackendID(bid), Node: foci.NodeID(id), Group: pb.Group, Weight: pb.Weight, Dir: pb.Dir})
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
	if len(p.DefaultGroups) == 0 && slices.Equal(p.Groups(), []foci.Group{0}) {
		if err := (draft{l}).placeFirstDisks(); err != nil {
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
