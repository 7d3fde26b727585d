package diskhealth

import (
	"testing"
	"time"
)

// busyPeriod adds a period in which a disk has a queue of the given depth, and in which most reads hit the page cache.
func busyPeriod(s *Service, now *time.Duration, service time.Duration, depth int) {
	for range 100 {
		*now += service
		s.Add(Call{Op: Read, Began: *now - time.Duration(depth)*service}, *now)
		s.Add(Call{Op: Read, Began: *now - service}, *now) // This call has waited for the same page.
		for range 5 {
			s.Add(Call{Op: Read, Began: *now - time.Microsecond}, *now)
		}
	}
	s.Roll()
}

func TestServiceTime(t *testing.T) {
	const usual, slow = 8 * time.Millisecond, 160 * time.Millisecond
	var s Service
	var now time.Duration
	for _, step := range []struct {
		name           string
		periods, depth int
		service, want  time.Duration
	}{
		{"after a start", 4, 1, usual, 0},
		{"without a queue", 1, 1, usual, usual},
		{"with a long queue", 5, 50, usual, usual},
		{"slow for four periods", 4, 1, slow, usual},
		{"slow for five periods", 1, 1, slow, slow},
		{"recovered", 1, 1, usual, usual},
	} {
		for range step.periods {
			busyPeriod(&s, &now, step.service, step.depth)
		}
		if s.Time() != step.want || s.Best() != min(step.want, usual) {
			t.Errorf("%s: the service time is %v and was %v at best, want %v and %v", step.name, s.Time(), s.Best(), step.want, min(step.want, usual))
		}
	}
}
