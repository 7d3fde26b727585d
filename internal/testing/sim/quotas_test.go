package sim

import "testing"

// TestQuotas checks that a write at a quota is finished once a replica has stored it, and that a refused write never takes effect.
func TestQuotas(t *testing.T) {
	var sum Counts
	for _, first := range []uint64{1, Swaps, Forwards, Versions, Codes} {
		more, err := runSeeds(Quotas+first+*from-1, max(budget()/5, 1), Correct)
		if err != nil {
			t.Fatal(err)
		}
		sum.Add(&more)
	}
	c := sum.Quota
	t.Logf("%+v", c)
	if min(c.OverQuota, c.QuotaOverruled, c.QuotaFailures) == 0 {
		t.Error("some kind of event never occurred")
	}
}
