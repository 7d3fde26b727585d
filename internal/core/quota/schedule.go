package quota

import (
	"maps"
	"slices"
)

const (
	// idlePerRound is the number of buckets that each round refreshes in round-robin order, whether or not they receive
	// writes.
	idlePerRound = 1000
	// activeRounds is the number of rounds for which a write keeps a bucket active.
	activeRounds = 60
)

// Schedule chooses the buckets whose usage a node refreshes in each round, so that the cost depends on the writes and
// not on the number of quotas. The zero value has no buckets.
type Schedule struct {
	buckets []string       // buckets is sorted.
	next    int            // next is the index of the next bucket in the round-robin order.
	active  map[string]int // active maps each active bucket to its number of remaining rounds. Every round includes all active buckets.
}

// SetBuckets replaces the sorted list of the buckets that have a quota. The next round includes all new buckets.
func (s *Schedule) SetBuckets(sorted []string) {
	for _, name := range sorted {
		if !s.Has(name) {
			s.activate(name, 1)
		}
	}
	s.buckets = sorted
}

// Has reports whether a bucket is in the list.
func (s *Schedule) Has(bucket string) bool {
	_, found := slices.BinarySearch(s.buckets, bucket)
	return found
}

// Written notes an attempt to write to a bucket or to delete from it.
func (s *Schedule) Written(bucket string) { s.activate(bucket, activeRounds) }

func (s *Schedule) activate(bucket string, rounds int) {
	if s.active == nil {
		s.active = map[string]int{}
	}
	s.active[bucket] = max(s.active[bucket], rounds)
}

// Next returns the sorted buckets of the next round.
func (s *Schedule) Next() []string {
	for range min(len(s.buckets), idlePerRound) {
		s.next %= len(s.buckets)
		s.activate(s.buckets[s.next], 1)
		s.next++
	}
	due := s.active
	s.active = nil
	maps.DeleteFunc(due, func(name string, _ int) bool { return !s.Has(name) })
	for name, rounds := range due {
		if rounds > 1 {
			s.activate(name, rounds-1)
		}
	}
	return slices.Sorted(maps.Keys(due))
}
