package client

import (
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/core/quorum"
)

// SetDefaultTimeout replaces the 30 s of a session's default timeout, for tests of package client_test.
func (s *Session) SetDefaultTimeout(d time.Duration) { s.opts.Timeout = d }

// TestOnlyTheDefaultTimeoutIsExtended: progress extends neither a timeout that the caller has
// set nor that of a short write, and never goes past the context's deadline.
func TestOnlyTheDefaultTimeoutIsExtended(t *testing.T) {
	c := &Client{defaults: new(Config).defaults()}
	usual, set := c.Session(SessionOptions{}), SessionOptions{Timeout: defaultTimeout}
	for what, tc := range map[string]struct {
		s        *Session
		size     int64
		extended bool
	}{
		"default":           {usual, 1 << 20, true},
		"other option":      {usual.With(SessionOptions{Stall: time.Second}), 1 << 20, true},
		"short":             {usual, 64 << 10, false},
		"set for a session": {c.Session(set), 1 << 20, false},
		"set for a call":    {usual.With(set), 1 << 20, false},
		"set, then another": {usual.With(set).With(SessionOptions{Ack: foci.Quorum}), 1 << 20, false},
	} {
		cfg := quorum.Config{Plan: quorum.Plan{Groups: []foci.Group{1, 2, 3}}, Level: foci.Quorum, Deadline: time.Minute}
		want, deadline := peer.ProgressTimeout{}, time.Minute
		if tc.extended {
			want, deadline = peer.ProgressTimeout{Length: defaultTimeout, Ends: time.Minute, Need: 2}, time.Hour
		}
		if got := tc.s.extendOnProgress(&cfg, tc.size, time.Hour); got != want || cfg.Deadline != deadline {
			t.Errorf("%s: timeout %+v and deadline %v, want %+v and %v", what, got, cfg.Deadline, want, deadline)
		}
	}
}

// TestTurnDeadlineFollowsTransfers: the default timeout of a change that waits for its key
// starts over when a long write ahead of it succeeds, and not when one fails.
func TestTurnDeadlineFollowsTransfers(t *testing.T) {
	s := (&Client{defaults: new(Config).defaults()}).Session(SessionOptions{})
	m := &mutation{s: s, deadline: defaultTimeout, ctxDeadline: 5 * time.Minute}
	check := func(want time.Duration, wantBehind bool) {
		t.Helper()
		if got, behind := m.queueDeadline(); got != want || behind != wantBehind {
			t.Errorf("deadline %v, behind a transfer %v; want %v, %v", got, behind, want, wantBehind)
		}
	}
	s.queues.transferBegan(m.rec.Name)
	check(defaultTimeout, true)
	s.queues.transferEnded(m.rec.Name, time.Minute, true)
	check(time.Minute+defaultTimeout, false)
	s.queues.transferEnded(m.rec.Name, 2*time.Minute, false)
	check(time.Minute+defaultTimeout, false)
	s.queues.transferEnded(m.rec.Name, time.Hour, true)
	check(m.ctxDeadline, false)
	m.s = s.With(SessionOptions{Timeout: defaultTimeout})
	check(defaultTimeout, false)
}

// TransferRuns reports whether a long write holds the turn of a key, for tests of package client_test.
func (s *Session) TransferRuns(n foci.Name) bool { return s.queues.transfersOf(n).running }

// TestProposalNeedsProgressAtAQuorum: a compare-and-set waits for a quorum at the level One, too.
// So progress at the second replica must restart its timeout.
func TestProposalNeedsProgressAtAQuorum(t *testing.T) {
	m := &mutation{s: (&Client{defaults: new(Config).defaults()}).Session(SessionOptions{})}
	m.rec.Length = 1 << 20
	for proposes, want := range map[bool]int{false: 1, true: 2} {
		cfg := quorum.Config{Plan: quorum.Plan{Groups: []foci.Group{1, 2, 3}}, Level: foci.One}
		if got := m.extendOnProgress(&cfg, proposes).Need; got != want {
			t.Errorf("compare-and-set %v: progress is needed at %d replicas, want %d", proposes, got, want)
		}
	}
}
