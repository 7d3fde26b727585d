package quota

import (
	"fmt"
	"slices"
	"testing"
)

func TestScheduleFollowsTheWrites(t *testing.T) {
	const turn = 3 // turn is the number of rounds that refresh every bucket.
	var all []string
	for i := range turn * idlePerRound {
		all = append(all, fmt.Sprintf("b%05d", i))
	}
	var s Schedule
	s.SetBuckets(all)
	if due := s.Next(); !slices.Equal(due, all) {
		t.Fatalf("the first round has %d buckets, want all", len(due))
	}
	s.SetBuckets(all)
	s.Written(all[7])
	s.Written("without-quota")
	for round := range activeRounds {
		if due := s.Next(); !slices.Contains(due, all[7]) || len(due) > idlePerRound+1 {
			t.Fatalf("round %d has %d buckets, or lacks the written bucket", round, len(due))
		}
	}
	var idle []string
	for range turn {
		idle = append(idle, s.Next()...)
	}
	slices.Sort(idle)
	if !slices.Equal(idle, all) {
		t.Errorf("%d idle rounds have %d buckets, want each bucket once", turn, len(idle))
	}
}
