package capacity

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/display"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/placement"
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

// Coded returns the redundancy for code c, with enough replicas for the users and the settings to survive as many
// failures as the coded data.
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

// efficiency returns the ratio of content size to disk usage for large objects.
func (r Redundancy) efficiency() float64 {
	if r.IsCoded() {
		return float64(r.Code.Data) / float64(r.Code.Shards())
	}
	return 1 / float64(r.Replicas)
}

// Usual returns the redundancies among which Foci chooses for a new server, the most economical first. Each of them
// loses no data when two disks fail.
func Usual() (all []Redundancy) {
	for data := uint8(4); data >= 2; data-- {
		all = append(all, Coded(record.Code{Data: data, Parity: 2}))
	}
	return append(all, Redundancy{Replicas: usualReplicas})
}

// Common returns the redundancies that foci redundancy lists.
func Common() []Redundancy {
	all := slices.Concat([]Redundancy{{Replicas: 1}, {Replicas: 2}, Coded(record.Code{Data: 2, Parity: 1})}, Usual())
	for _, c := range [][2]uint8{{5, 3}, {6, 2}, {8, 2}, {8, 3}, {8, 4}, {10, 4}} {
		all = append(all, Coded(record.Code{Data: c[0], Parity: c[1]}))
	}
	return all
}

// All returns every redundancy that Foci may advise, the most economical first. It omits the wide codes, because only an
// operator can weigh the saved space against the additional seeks.
func All() (all []Redundancy) {
	for n := 1; n <= foci.MaxGroups; n++ {
		all = append(all, Redundancy{Replicas: n})
		for parity := 1; parity < n; parity++ {
			if code := (record.Code{Data: uint8(n - parity), Parity: uint8(parity)}); code.Check() == nil && !code.IsWide() {
				all = append(all, Coded(code))
			}
		}
	}
	slices.SortStableFunc(all, func(a, b Redundancy) int { return cmp.Compare(b.efficiency(), a.efficiency()) })
	return all
}

// Suited returns the usual redundancy that gives the most space on one machine with disks of the given sizes.
func Suited(sizes []int64) Redundancy {
	suited, most := Redundancy{Replicas: usualReplicas}, 0.0
	for _, r := range Usual() {
		n := cmp.Or(r.Code.Shards(), r.Replicas)
		c := placement.Cluster{
			Groups: make([]placement.Group, n), Sets: []placement.Set{{Data: max(1, int(r.Code.Data))}},
			Ranges: []placement.Range{{Owners: slices.Repeat([]int{placement.NoDisk}, n)}},
		}
		for g := range n {
			c.Sets[0].Groups = append(c.Sets[0].Groups, g)
		}
		for _, size := range sizes {
			c.Disks = append(c.Disks, placement.Disk{Size: float64(size)})
		}
		if n <= len(sizes) && c.Ideal(0) > noise*most {
			suited, most = r, c.Ideal(0)
		}
	}
	return suited
}
