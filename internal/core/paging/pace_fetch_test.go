package paging_test

import (
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/paging"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// replica describes how a group responds to a fetch.
type replica struct {
	takes  time.Duration // takes is the time until the response is complete.
	silent bool          // silent means that no byte arrives before the response is complete.
}

var (
	healthy   = replica{takes: 20 * time.Millisecond}
	saturated = replica{takes: 4 * time.Second}
	trickling = replica{takes: time.Hour}
	dead      = replica{takes: time.Hour, silent: true}
)

// reader runs one fetch after another in simulated time, as a client does.
type reader struct {
	now  time.Duration
	pace paging.Pace
}

// fetch fetches a chunk from two groups, and returns the duration of the operation.
func (r *reader) fetch(timeout time.Duration, groups ...replica) (time.Duration, error) {
	began := r.now
	cfg := quorum.Config{Plan: quorum.Plan{Groups: []foci.Group{1, 2}}, Deadline: began + timeout}
	cfg.Hedge = r.pace.Hedge(r.now, cfg.Deadline)
	m := quorum.NewAny(cfg, wire.Fetch{})
	var first quorum.RequestID // first is the request whose response is complete first.
	complete, arriving := time.Duration(1<<62), false
	for out := m.Start(r.now); !out.Done; {
		for _, ask := range out.Asks {
			g := groups[ask.Group-1]
			if arriving = arriving || !g.silent; r.now+g.takes < complete {
				first, complete = ask.RequestID, r.now+g.takes
			}
		}
		if r.now = min(complete, out.Wake); r.now == complete {
			out = m.Answer(r.now, first, quorum.Answer{Msg: &wire.FetchReply{Entries: make([]wire.FetchedEntry, 1)}})
			r.pace.Observe(r.now, foci.MaxPayload, m.Took())
			continue
		}
		if arriving {
			m.Arriving(r.now)
		}
		out = m.Wake(r.now)
	}
	_, _, err := m.Result()
	return r.now - began, err
}

// TestPaceWithBadNearestReplica checks that fetches get past a bad replica that is always asked first.
func TestPaceWithBadNearestReplica(t *testing.T) {
	const timeout = 30 * time.Second
	for _, c := range []struct {
		name          string
		overload      bool // overload means that earlier fetches were slow on all replicas.
		idle          time.Duration
		nearest       replica
		timeout, most time.Duration
	}{
		{name: "trickling", nearest: trickling, timeout: timeout, most: 5 * time.Second},
		{name: "dead", nearest: dead, timeout: timeout, most: 600 * time.Millisecond},
		{name: "dead, after an overload", overload: true, nearest: dead, timeout: timeout, most: 2100 * time.Millisecond},
		{name: "dead, long after an overload", overload: true, idle: time.Hour, nearest: dead, timeout: timeout, most: 600 * time.Millisecond},
		{name: "dead, with a short timeout", overload: true, nearest: dead, timeout: time.Second, most: time.Second},
		{name: "trickling, with a short timeout", overload: true, nearest: trickling, timeout: 10 * time.Second, most: 7 * time.Second},
	} {
		t.Run(c.name, func(t *testing.T) {
			var r reader
			for i := 0; c.overload && i < 10; i++ {
				if _, err := r.fetch(timeout, saturated, saturated); err != nil {
					t.Fatal(err)
				}
			}
			r.now += c.idle
			for i := range 10 {
				if took, err := r.fetch(c.timeout, c.nearest, healthy); err != nil || took > c.most {
					t.Fatalf("fetch %d took %v, want at most %v; error: %v", i+1, took, c.most, err)
				}
			}
		})
	}
}

// TestPaceOnSaturatedLink checks that the delay grows when every replica is slow, although the first
// fetches are hedged.
func TestPaceOnSaturatedLink(t *testing.T) {
	var r reader
	slow := replica{takes: 8 * time.Second}
	if _, err := r.fetch(30*time.Second, slow, slow); err != nil {
		t.Fatal(err)
	}
	if got := r.pace.Hedge(r.now, r.now+30*time.Second); got != 2*time.Second {
		t.Fatalf("the hedging delay is %v, want 2s", got)
	}
}
