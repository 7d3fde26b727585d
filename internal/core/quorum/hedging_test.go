package quorum

import (
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// spentBudget refuses every hedge.
type spentBudget struct{ busy, down bool }

func (spentBudget) SpendHedge(int) bool { return false }

func (b spentBudget) IsBusy(foci.Group, uint64, time.Duration) bool { return b.busy }

func (b spentBudget) IsDown(foci.Group, uint64) bool { return b.down }

// withoutBudget returns a fetch from two groups whose hedges are refused.
func withoutBudget(timeout time.Duration, busy bool) *Any {
	return NewAny(Config{
		Plan: Plan{Groups: []foci.Group{1, 2}}, Hedge: 10 * time.Millisecond, Deadline: timeout,
		Hedging: Hedging{Budget: spentBudget{busy: busy}, Escape: 500 * time.Millisecond, Bytes: 1},
	}, wire.Fetch{})
}

func TestFailoverNeedsNoBudget(t *testing.T) {
	y := withoutBudget(time.Minute, false)
	first := y.Start(0).Asks[0].RequestID
	if out := y.Answer(1, first, Answer{Err: foci.Errorf(foci.Corrupt, "damaged")}); len(out.Asks) != 1 {
		t.Errorf("a failure has caused %d requests, want 1", len(out.Asks))
	}
}

func TestHedgesThatNeedNoBudget(t *testing.T) {
	for name, hedging := range map[string]Hedging{
		"no content":       {Budget: spentBudget{}, Escape: time.Second},
		"unreachable node": {Budget: spentBudget{down: true}, Escape: time.Second, Bytes: 1},
	} {
		cfg := Config{Plan: Plan{Groups: []foci.Group{1, 2}}, Hedge: 10 * time.Millisecond, Deadline: time.Minute, Hedging: hedging}
		y := NewAny(cfg, wire.Fetch{})
		y.Start(0)
		if out := y.Wake(cfg.Hedge); len(out.Asks) != 1 {
			t.Errorf("%s: the hedging delay has caused %d requests, want 1", name, len(out.Asks))
		}
	}
}

func TestEscapeWithoutBudget(t *testing.T) {
	for name, c := range map[string]struct {
		trickles, busy       bool
		timeout, least, most time.Duration
	}{
		"silent":                          {false, false, time.Minute, 510 * time.Millisecond, 510 * time.Millisecond},
		"silent, with a short timeout":    {false, false, 310 * time.Millisecond, 110 * time.Millisecond, 110 * time.Millisecond},
		"trickling":                       {true, false, time.Minute, 500 * time.Millisecond, 5 * time.Second},
		"trickling, with a short timeout": {true, false, time.Second, 300 * time.Millisecond, 700 * time.Millisecond},
		"busy":                            {false, true, time.Minute, 15 * time.Second, 16 * time.Second},
		"busy, with a short timeout":      {false, true, time.Second, 800 * time.Millisecond, 900 * time.Millisecond},
	} {
		y := withoutBudget(c.timeout, c.busy)
		out := y.Start(0)
		var now time.Duration
		for out.Asks = nil; len(out.Asks) == 0 && !out.Done; out = y.Wake(now) {
			now = out.Wake
			if c.trickles {
				y.Arriving(now)
			}
		}
		if out.Done || now < c.least || now > c.most {
			t.Errorf("%s: the second group is asked after %v, want %v to %v", name, now, c.least, c.most)
		}
	}
}
