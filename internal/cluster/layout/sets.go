package layout

import (
	"encoding/binary"
	"hash/fnv"
	"maps"
	"math"
	"slices"

	"github.com/foci-store/foci"
)

// MaxSets is the maximum number of distinct group sets that buckets use,
// besides the default set. Each backend keeps object digests for every set.
const MaxSets = 16

// movingSet is the set number of a bucket that changes its groups alone. It does not count toward MaxSets.
const movingSet = math.MaxUint32

// sets indexes the non-default group sets that buckets use. Each set has a
// number that is the same in every layout.
type sets struct {
	byBucket map[string]uint32 // set number by bucket name; nil if all buckets use the default groups
	groups   map[uint32][]foci.Group
	all      []uint32
}

func (cat *Catalog) findSets() (s sets) {
	for name, b := range cat.Buckets {
		moving := cat.Regroup != nil && cat.Regroup.Bucket == name
		if b.FollowsDefault || !moving && SameGroups(b.Groups, cat.DefaultGroups) && !cat.isStaying(name) {
			continue
		}
		if s.byBucket == nil {
			s.byBucket, s.groups = make(map[string]uint32), make(map[uint32][]foci.Group)
		}
		n := setNumber(b.Groups)
		if moving {
			n = movingSet
		}
		s.byBucket[name], s.groups[n] = n, cat.GroupsOf(name)
	}
	s.all = slices.Sorted(maps.Keys(s.groups))
	return s
}

// setNumber hashes a set of groups to a nonzero number.
func setNumber(groups []foci.Group) uint32 {
	h := fnv.New32a()
	for _, g := range slices.Sorted(slices.Values(groups)) {
		_, _ = h.Write(binary.BigEndian.AppendUint32(nil, uint32(g))) // never fails
	}
	return max(h.Sum32(), 1)
}

// SetOf returns the number of a bucket's group set, or 0 for the default
// groups.
func (s *Snapshot) SetOf(bucket string) uint32 { return s.sets.byBucket[s.placedLike(bucket)] }

// Sets returns the numbers of all non-default sets. The caller must not modify
// the slice.
func (s *Snapshot) Sets() []uint32 { return s.sets.all }

// SharedSets returns the sets that contain both a and b. The two groups
// replicate the same objects for buckets in those sets. If a equals b, the
// result is every set that contains the group.
func (s *Snapshot) SharedSets(a, b foci.Group) (all []uint32) {
	add := func(n uint32, groups []foci.Group) {
		if slices.Contains(groups, a) && slices.Contains(groups, b) {
			all = append(all, n)
		}
	}
	add(0, s.GroupsOf(""))
	for _, n := range s.sets.all {
		add(n, s.sets.groups[n])
	}
	return all
}

// SourceSets is like [Snapshot.SharedSets], but also counts a group that has left a set and is still one of its
// sources. See [Catalog.SourcesOf].
func (s *Snapshot) SourceSets(a, b foci.Group) []uint32 {
	all := s.SharedSets(a, b)
	if r := s.Regroup; r != nil && r.MoveSets(a) != nil && r.MoveSets(b) != nil && !slices.Contains(all, s.SetOf(r.Bucket)) {
		all = append(all, s.SetOf(r.Bucket))
	}
	return all
}

// RetainsSet is like [Catalog.Retains] for all buckets with the given set number. It may return false for a retained set.
func (s *Snapshot) RetainsSet(g foci.Group, set uint32) bool {
	if set == 0 {
		return s.Retains(g, "")
	}
	return set != movingSet && slices.Contains(s.sets.groups[set], g)
}

// StoresAllBuckets reports whether group g is in the quorums of every bucket. It does not allocate.
func (s *Snapshot) StoresAllBuckets(g foci.Group) bool {
	return slices.Contains(s.GroupsOf(""), g) && !slices.ContainsFunc(s.sets.all, func(n uint32) bool { return !slices.Contains(s.sets.groups[n], g) })
}

// checkSets checks that there are at most MaxSets group sets and that their
// numbers do not collide.
func (cat *Catalog) checkSets() error {
	numbers, hasStaying := make(map[uint32][]foci.Group), cat.hasStayingBuckets()
	add := func(groups []foci.Group) error {
		if len(groups) == 0 || SameGroups(groups, cat.DefaultGroups) && !hasStaying {
			return nil
		}
		n := setNumber(groups)
		if other, known := numbers[n]; n == movingSet || known && !SameGroups(groups, other) {
			return foci.Errorf(foci.Invalid, "the group sets %s and %s have the same hash and cannot both be used: choose different groups", GroupList(groups), GroupList(other))
		}
		numbers[n] = groups
		if len(numbers) > MaxSets {
			return foci.Errorf(foci.TooLarge, "buckets are on more than %d different sets of groups: use a set that another bucket already uses", MaxSets)
		}
		return nil
	}
	for _, b := range cat.Buckets {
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
