package share

import (
	"testing"
	"time"
)

func TestBudget(t *testing.T) {
	b, web, other, member := NewBudget(100), Who{Principal: "web"}, Who{Principal: "other"}, Who{Principal: "web", Member: true}
	want := func(w Who, now time.Duration, overdrawn bool) {
		t.Helper()
		if b.Prune(now); b.Overdrawn(w, now) != overdrawn {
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
	if want(web, 2*time.Hour, false); len(b.paid) > 0 {
		t.Errorf("still known: %v", b.paid)
	}
}
