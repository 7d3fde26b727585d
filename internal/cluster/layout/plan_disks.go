package layout

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/pelletier/go-toml/v2"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/display"
)

const (
	// DiskReserve is the part of a disk's limit that its node keeps free.
	DiskReserve = 64 << 20
	minLimit    = DiskReserve + 32<<20
)

// ParseLimit parses the size limit of a disk. It returns 0 for "none".
func ParseLimit(text string) (int64, error) {
	if text == "none" {
		return 0, nil
	}
	var limit display.Size
	if err := limit.Set(text); err != nil {
		return 0, err
	}
	return int64(limit), CheckLimit(int64(limit))
}

// CheckLimit refuses a limit that would leave a disk almost no space.
func CheckLimit(limit int64) error {
	if limit >= minLimit {
		return nil
	}
	fix := "give a larger size (100MB is only 95MiB)"
	if limit < 1e6 { // The unit is probably missing.
		fix = "give a size with its unit, such as 2TB"
	}
	return foci.Errorf(foci.Invalid, "the limit is %v, want at least %v: %s", display.Size(limit), display.Size(minLimit), fix)
}

// checkWrittenValues refuses the values in a nodes file that a [Plan] cannot distinguish from an omitted key.
// For example, group = 0 would silently create an automatic cluster.
func checkWrittenValues(text []byte) error {
	var written struct {
		Replicas *int
		Node     []struct {
			Name    string
			Backend []struct {
				Group *foci.Group
				Limit *display.Size
			}
		}
	}
	if err := toml.Unmarshal(text, &written); err != nil {
		return foci.Errorf(foci.Invalid, "nodes file: %w", err)
	}
	if written.Replicas != nil && *written.Replicas == 0 {
		return foci.Errorf(foci.Invalid, "nodes file: 0 replicas, want 1 to %d", foci.MaxGroups)
	}
	for _, n := range written.Node {
		where := "nodes file, node " + foci.Clip(n.Name)
		for _, b := range n.Backend {
			if b.Group != nil && *b.Group == 0 {
				return refuse(foci.Invalid, where, "group 0 is invalid: group numbers start at 1", "for automatic placement, omit the group of every backend")
			}
			if b.Limit == nil {
				continue
			}
			if err := CheckLimit(int64(*b.Limit)); err != nil {
				return foci.Errorf(foci.Invalid, "%s: %w", where, err)
			}
		}
	}
	return nil
}

// isAutomatic reports whether the plan has backends, and none of them has a group.
func (p *Plan) isAutomatic() bool { return slices.Equal(p.Groups(), []foci.Group{0}) }

// checkKind refuses a plan that mixes the settings of manual and automatic placement.
func (p *Plan) checkKind() error {
	const omitGroups = "omit the group of every backend"
	isAutomatic := p.isAutomatic()
	for _, n := range p.Nodes {
		where := "nodes file, node " + foci.Clip(n.Name)
		for _, b := range n.Backends {
			switch {
			case !isAutomatic && b.Group == 0:
				return refuse(foci.Invalid, where, "a backend has no group, but other backends have one", "give every backend a group, or "+omitGroups)
			case !isAutomatic && b.Limit != 0:
				return refuse(foci.Invalid, where, "a limit needs automatic placement", "remove the limit, or "+omitGroups)
			case isAutomatic && b.Weight != 0:
				return refuse(foci.Invalid, where, "a backend has a weight but no group",
					`remove the weight, because Foci measures the disk; to use only a part of the disk, write for example limit = "2TB"`)
			}
		}
	}
	switch {
	case isAutomatic && len(p.DefaultGroups) > 0:
		return refuse(foci.Invalid, "nodes file", "default_groups is set, but no backend has a group", "write replicas = N instead, or give every backend a group")
	case !isAutomatic && len(p.Groups()) > 0 && (p.Replicas != 0 || p.Erasure != ""):
		return refuse(foci.Invalid, "nodes file", "replicas and erasure need automatic placement", "use default_groups and foci layout erasure instead, or "+omitGroups)
	case p.Replicas < 0 || p.Replicas > foci.MaxGroups:
		return foci.Errorf(foci.Invalid, "nodes file: %d replicas, want 1 to %d", p.Replicas, foci.MaxGroups)
	}
	return nil
}

// placeFirstDisks makes the first layout of a cluster automatic.
func (next draft) placeFirstDisks(p *Plan) error {
	code, err := ParseErasure(cmp.Or(p.Erasure, ErasureOff))
	if err != nil {
		return foci.Errorf(foci.Invalid, "nodes file: %w", err)
	}
	// The users and the settings must survive as many failures as the objects do.
	needed := ReplicasFor(*code)
	replicas := cmp.Or(p.Replicas, max(usualReplicas, needed))
	switch {
	case code.Shards() > len(next.Backends):
		return refuse(foci.Invalid, "nodes file", fmt.Sprintf("erasure code %v needs %d disks, and the file lists %d", code, code.Shards(), len(next.Backends)),
			"list more disks, or set the code later", "foci layout erasure")
	case replicas < needed:
		return refuse(foci.Invalid, "nodes file", fmt.Sprintf("with erasure code %v, the users and settings need %d replicas", code, needed), "remove the line with replicas")
	}
	next.Automatic, next.DefaultGroups = &Automatic{Replicas: replicas}, firstGroups(min(replicas, len(next.Backends)))
	if code.Shards() > 0 {
		next.DefaultErasure = &Placement{Code: *code, Groups: firstGroups(code.Shards())}
		if err := next.placeDefault(*next.DefaultErasure); err != nil {
			return err
		}
	}
	for i := range next.Backends {
		b := &next.Backends[i]
		b.Disk, b.Group = b.ID, SpareGroup
	}
	for i := range next.Nodes {
		if place := p.Nodes[i].place; place.Machine != "" {
			next.Nodes[i].Place = place
		}
	}
	v := newValidator(next.Layout)
	if err := cmp.Or(v.checkNodes(), v.checkBackends(), v.checkDisks()); err != nil {
		return err
	}
	for i := range next.Backends {
		if err := next.CheckNesting(&next.Backends[i], nil); err != nil {
			return err
		}
	}
	m, err := next.Model()
	if err != nil {
		return err
	}
	var planned []PlanBackend
	for _, n := range p.Nodes {
		planned = append(planned, n.Backends...)
	}
	if !slices.ContainsFunc(planned, func(b PlanBackend) bool { return b.size == 0 }) {
		for d, b := range planned {
			m.Disks[d].Size = float64(b.size)
		}
	}
	return next.fillGroups(m)
}

// firstGroups returns the groups 1 to n.
func firstGroups(n int) (groups []foci.Group) {
	for g := range foci.Group(n) {
		groups = append(groups, g+1)
	}
	return groups
}
