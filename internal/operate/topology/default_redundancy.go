package topology

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/display"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/protocol/record"
)

// usualReplicas is the smallest number of replicas that keeps a quorum through one failure.
const usualReplicas = 3

// Redundancy is the default of an automatic cluster: an erasure code, or else a number of replicas.
type Redundancy struct {
	Code record.Code
	// Replicas is the number of replicas. With a code, it applies only to the users and the settings.
	Replicas int
}

// Coded returns the redundancy in which the users and the settings survive as many failures as the code.
func Coded(c record.Code) Redundancy {
	return Redundancy{c, max(usualReplicas, layout.ReplicasFor(c))}
}

// ParseRedundancy parses a number of replicas, or a code such as 4+2.
func ParseRedundancy(text string) (Redundancy, error) {
	if strings.Contains(text, "+") {
		c, err := record.ParseCode(text)
		return Coded(c), err
	}
	n, err := strconv.Atoi(text)
	if err != nil || n < 1 || n > foci.MaxGroups {
		return Redundancy{}, foci.Errorf(foci.Invalid, "redundancy %.40q: want 1 to %d replicas, or an erasure code such as 4+2", text, foci.MaxGroups)
	}
	return Redundancy{Replicas: n}, nil
}

// RedundancyOf returns the default of an automatic cluster.
func RedundancyOf(l *layout.Layout) Redundancy {
	r := Redundancy{Replicas: l.Automatic.Replicas}
	if p := l.DefaultErasure; p != nil {
		r.Code = p.Code
	}
	return r
}

// IsCoded reports whether the redundancy has a code.
func (r Redundancy) IsCoded() bool { return r.Code.Shards() > 0 }

// String returns the form that [ParseRedundancy] accepts.
func (r Redundancy) String() string {
	if r.IsCoded() {
		return r.Code.String()
	}
	return strconv.Itoa(r.Replicas)
}

// Describe returns a phrase such as "3 replicas" or "code 4+2".
func (r Redundancy) Describe() string {
	if r.IsCoded() {
		return "code " + r.Code.String()
	}
	return display.Plural(r.Replicas, "replica")
}

// SuitedRedundancy returns the most economical default for machines with the given numbers of disks. Each choice loses no
// data with two failed disks, if there are three disks. With several machines, it also suits the failure of a machine.
func SuitedRedundancy(disks ...int) Redundancy {
	for data := uint8(4); data >= 2; data-- {
		if c := (record.Code{Data: data, Parity: 2}); fits(c, disks) {
			return Coded(c)
		}
	}
	return Redundancy{Replicas: usualReplicas}
}

// fits reports whether the machines can hold the shards of a code. Three or more machines must keep serving while one
// is down. Two machines cannot do that, so they must only keep the data.
func fits(c record.Code, disks []int) bool {
	perMachine := min(int(c.Parity), c.Shards()-foci.Quorum.Need(c.Shards()))
	switch len(disks) {
	case 1:
		perMachine = c.Shards()
	case 2:
		perMachine = int(c.Parity)
	}
	shards := 0
	for _, n := range disks {
		shards += min(n, perMachine)
	}
	return shards >= c.Shards()
}

// RedundancyAdvice returns the default to which an automatic cluster should change, and the benefit. The benefit is empty
// if the present default suits the disks. Replicas on several nodes always suit, because they are the usual choice.
func RedundancyAdvice(l *layout.Layout) (suited Redundancy, benefit string) {
	perMachine, places := map[layout.Domain]int{}, l.RecordedPlaces()
	for i := range l.Backends {
		if b := &l.Backends[i]; b.IsMain() && !b.Leaving {
			perMachine[places.MachineOf(b.Node)]++
		}
	}
	disks, now := slices.Collect(maps.Values(perMachine)), RedundancyOf(l)
	suited = SuitedRedundancy(disks...)
	overhead := func(r Redundancy) float64 {
		if r.IsCoded() {
			return float64(r.Code.Shards()) / float64(r.Code.Data)
		}
		return float64(r.Replicas)
	}
	switch isUsual := now.IsCoded() && now.Code.Parity == 2 || !now.IsCoded() && now.Replicas == usualReplicas && len(l.Nodes) == 1; {
	case suited.Code == now.Code:
	case now.IsCoded() && len(disks) > 2 && !fits(now.Code, disks):
		benefit = "keep serving while a machine is down"
	case now.IsCoded() && len(disks) == 2 && !fits(now.Code, disks) && suited.IsCoded():
		benefit = "keep the data if a machine is lost"
	case isUsual && overhead(suited) < overhead(now):
		benefit = fmt.Sprintf("get %.0f%% more space", 100*(overhead(now)/overhead(suited)-1))
	}
	return suited, benefit
}
