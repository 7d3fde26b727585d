package rebalance

import (
	"log/slog"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/ring"
)

// A rebuild does not wait for a dead node again and again, but an owner that only a relay reaches gets its time later.
func TestPullTimeoutOfGivenUpOwner(t *testing.T) {
	s, isLinked := switched(t), false
	m := s.Moves[0]
	old := ring.Member{Group: 1, Backend: m.TokenRanges[0].Owner}
	f := New(Config{Log: slog.New(slog.DiscardHandler), Host: &fakeHost{
		linked: func(foci.NodeID) bool { return isLinked }, layout: func() *layout.Snapshot { return s },
	}})
	expect := func(what string, stageAge, want time.Duration) {
		t.Helper()
		if got := f.pullTimeout(&m, old, stageAge); got != want {
			t.Errorf("%s: the timeout is %v, want %v", what, got, want)
		}
	}
	expect("an owner that healing has not given up", 0, unlinkedTimeout)
	s.Vacancies = []layout.Vacancy{{ID: old.Backend, State: layout.Draining}}
	expect("an owner that healing has given up", 0, givenUpTimeout)
	expect("a later retry", hastyFor, unlinkedTimeout)
	isLinked = true
	expect("an owner that has returned", 0, requestTimeout)
	isLinked, m.Accepted = false, true
	expect("a move with accepted loss", 0, unlinkedTimeout)
}
