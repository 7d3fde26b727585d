package layout

import (
	"encoding/binary"
	"hash/fnv"
	"maps"
	"slices"

	"github.com/foci-store/foci"
)

// MaxSets bounds the sets of groups on which buckets are, besides the default one. Each backend
// keeps sums of its objects for each.
const MaxSets = 16

// sets are the sets of groups on which buckets are, besides the default one, each with a number
// that is the same in every layout.
type sets struct {
	of     map[string]uint32 // by bucket; nil: all are on the default groups
	groups map[uint32][]foci.Group
	all    []uint32
}

func (l *Layout) findSets() (s sets) {
	for name, b := range l.Buckets {
		if sameGroups(b.Groups, l.DefaultGroups) {
			continue
		}
		if s.of == nil {
			s.of, s.groups = make(map[string]uint32), make(map[uint32][]foci.Group)
		}
		n := setNumber(b.Groups)
		s.of[name], s.groups[n] = n, b.Groups
	}
	s.all = slices.Sorted(maps.Keys(s.groups))
	return s
}

// setNumber is never 0.
func setNumber(groups []foci.Group) uint32 {
	h := fnv.New32a()
	for _, g := range slices.Sorted(slices.Values(groups)) {
		_, _ = h.Write(binary.BigEndian.AppendUint32(nil, uint32(g))) // never fails
	}
	return max(h.Sum32(), 1)
}

// SetOf is the number of the set of groups on which a bucket is; 0: the default ones.
func (s *Snapshot) SetOf(bucket string) uint32 { return s.sets.of[bucket] }

// Sets are the numbers of all sets but 0. The caller must not change the slice.
func (s *Snapshot) Sets() []uint32 { return s.sets.all }

// SharedSets are the sets that have two groups: these have the objects of their buckets in
// common. If both are the same group, it is all that it has.
func (s *Snapshot) SharedSets(a, b foci.Group) (all []uint32) {
	add := func(n uint32, groups []foci.Group) {
		if slices.Contains(groups, a) && slices.Contains(groups, b) {
			all = append(all, n)
		}
	}
	add(0, s.DefaultGroups)
	for _, n := range s.sets.all {
		add(n, s.sets.groups[n])
	}
	return all
}

// checkSets wants few sets, each with a number of its own.
func (l *Layout) checkSets() error {
	numbers := make(map[uint32][]foci.Group)
	add := func(groups []foci.Group) error {
		if sameGroups(groups, l.DefaultGroups) {
			return nil
		}
		n := setNumber(groups)
		if other, known := numbers[n]; known && !sameGroups(groups, other) {
			return foci.Errorf(foci.Invalid, "groups %s have the same number as %s: use others", GroupList(groups), GroupList(other))
		}
		numbers[n] = groups
		if len(numbers) > MaxSets {
			return foci.Errorf(foci.TooLarge, "buckets are on more than %d different sets of groups: use one that another bucket is on", MaxSets)
		}
		return nil
	}
	for _, b := range l.Buckets {
		if err := add(b.Groups); err != nil {
			return err
		}
		if b.Creating != nil {
			if err := add(b.Creating.Groups); err != nil {
				return err
			}
		}
	}
	return nil
}
