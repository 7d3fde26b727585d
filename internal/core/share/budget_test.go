package share

import (
	"strconv"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/testing/testmain"
)

func TestBudget(t *testing.T) {
	b, web, other, member := Budget{Rate: 100, Burst: 100}, Who{Principal: "web"}, Who{Principal: "other"}, Who{Principal: "web", Member: true}
	want := func(w Who, now time.Duration, overdrawn bool) {
		t.Helper()
		if b.Overdrawn(w, now) != overdrawn {
			t.Errorf("%v at %v: want overdrawn %v", w, now, overdrawn)
		}
	}
	b.Spend(member, 1e6, 0)
	b.Spend(web, 100, 0)
	want(web, 0, false)
	b.Spend(web, 300, 0)
	want(other, 0, false)
	want(member, 0, false)
	want(web, 3*time.Second-1, true)
	want(web, 3*time.Second, false)

	b.Spend(web, 101, time.Hour) // an idle hour earns one second
	want(web, time.Hour, true)
	want(web, 2*time.Hour, false)
}

// TestBudgetKeepsItsRate: a principal that has spent its burst and asks all the time gets the rate.
func TestBudgetKeepsItsRate(t *testing.T) {
	const each = 1 << 20
	b, greedy := Budget{Rate: 4 * each, Burst: 32 * each}, Who{Principal: "greedy"}
	b.Spend(greedy, b.Burst, 0)
	done := 0
	for now := time.Duration(0); now < 10*time.Second; now += time.Millisecond {
		if !b.Overdrawn(greedy, now) {
			b.Spend(greedy, each, now)
			done++
		}
	}
	if want := 10 * b.Rate / each; done < want || done > want+1 {
		t.Errorf("%d pieces of work in ten seconds, want %d", done, want)
	}
}

func TestBudgetIsBounded(t *testing.T) {
	testmain.Slow(t)
	b, greedy := Budget{Rate: 100, Burst: 100}, Who{Principal: "greedy"}
	b.Spend(greedy, 1000, 0)
	for n := range 2 * maxDebtors {
		b.Spend(Who{Principal: rights.Principal(strconv.Itoa(n))}, 1, 0)
	}
	if len(b.paid) != maxDebtors || !b.Overdrawn(greedy, 0) {
		t.Errorf("%d principals are kept, want %d and the greedy one among them", len(b.paid), maxDebtors)
	}
	if b.Spend(Who{Principal: "later"}, 1, time.Hour); len(b.paid) != 1 {
		t.Errorf("%d principals are kept, of which one owes something", len(b.paid))
	}
}
