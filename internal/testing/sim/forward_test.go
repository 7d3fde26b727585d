package sim

import "testing"

// TestForwarding runs every workload with forwarding. Half of the seeds use the plain workload. The
// flag -seeds gives the total number, and the default is a quarter of the usual budget.
func TestForwarding(t *testing.T) {
	n := *seeds
	if n == 0 {
		n = (budget() + 3) / 4
	}
	workloads := []uint64{0, Swaps, 0, Fences, 0, Voids, 0, Versions, 0, Copies}
	var sum Counts
	for i := range n {
		more, err := runSeeds(Forwards+workloads[i%len(workloads)]+*from+uint64(i), 1, Mutant(*mutantFlag))
		if err != nil {
			t.Fatal(err)
		}
		sum.Add(&more)
	}
	t.Logf("%d seeds: %+v", n, sum)
	if n >= len(workloads) && (sum.Fallbacks == 0 || sum.CopiesAcked < sum.Forwarded/3) {
		t.Errorf("of %d copy requests, %d were acknowledged and %d fell back; want a third acknowledged, and some fallbacks", sum.Forwarded, sum.CopiesAcked, sum.Fallbacks)
	}
}
