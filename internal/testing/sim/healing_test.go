package sim

import (
	"cmp"
	"reflect"
	"strings"
	"testing"

	"github.com/foci-store/foci/internal/core/mutant"
)

// healingSeed returns the i-th seed of a kind, which is [Heals] or [Places]. Consecutive seeds cycle through the workloads.
func healingSeed(kind, i uint64) uint64 {
	workloads := []uint64{0, Codes, Swaps, Regroups, Codes, Fences, Regroups + Swaps, Voids}
	return kind + workloads[i%uint64(len(workloads))] + i
}

// runHealingSeeds continues after the first few failures, because a long sweep is expensive to repeat.
func runHealingSeeds(t *testing.T, kind, first uint64, n int, v Mutant) (sum Counts) {
	t.Helper()
	const maxFailures = 5
	failures := 0
	for i := range uint64(n) {
		more, err := runSeeds(healingSeed(kind, first+i), 1, v)
		if err != nil {
			t.Errorf("healing seed %d: %v", first+i, err)
			failures++
		}
		if failures == maxFailures {
			t.FailNow()
		}
		sum.Add(&more)
	}
	return sum
}

// TestHealing checks the invariants and the liveness of automatic healing, and the guarantees of the workloads meanwhile.
// The flag -seeds gives the total number of seeds.
func TestHealing(t *testing.T) {
	n := cmp.Or(*seeds, (budget()+3)/4)
	t.Logf("%d seeds: %+v", n, runHealingSeeds(t, Heals, *from, n, Mutant(*mutantFlag)))
}

// TestHealingHappens checks that the runs contain each situation, among the other operations and faults.
func TestHealingHappens(t *testing.T) {
	needSweep(t)
	const runs = 200
	sum := runHealingSeeds(t, Heals, 1, runs, Correct)
	names := []string{"Swapped", "Fenced", "Voided", "Drops", "Moves", "Pulled", "Crashes", "Ahead", "CodedWrites", "Rebuilt", "Expansions"}
	for _, field := range reflect.VisibleFields(reflect.TypeFor[HealingCounts]()) {
		names = append(names, field.Name)
	}
	for _, name := range names {
		if numbers(&sum)[name].Int() == 0 {
			t.Errorf("no %s in %d runs", name, runs)
		}
	}
	// The first check of liveness demands nothing from a run in which some disk has no obvious replacement.
	if sum.Healing.Unattended < runs/8 {
		t.Errorf("only %d of %d runs had to restore redundancy without help", sum.Healing.Unattended, runs)
	}
	if sum.Acked < sum.Ops/2 {
		t.Errorf("only %d of %d operations were acknowledged", sum.Acked, sum.Ops)
	}
}

// TestHealingRegressions replays rare runs.
func TestHealingRegressions(t *testing.T) {
	for name, i := range map[string]uint64{
		"the target of a switched move dies, and the failed old owner shares a host with another group": 3921,
		"the target of a removal dies, and the only other disk has recovered during its rebuild":        7679,
		"a refill that has taken over ranges of a removed disk loses its target":                        20591,
		"the target of a removal dies during a change to two groups":                                    31326,
		"a removal adopts the rebuild of a disk that has recovered, and the target dies":                40800,
		"a refill loses its target, and an old owner of its ranges shares a host with another group":    48219,
		"a replaced disk returns with its old layout, and stores a delayed write of a removed object":   1098,
	} {
		if _, err := runSeeds(healingSeed(Heals, i), 1, Correct); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// TestHealingMutantsBreakTheirInvariants checks that each mutant is caught by the check of the invariant that it breaks.
func TestHealingMutantsBreakTheirInvariants(t *testing.T) {
	if !mutant.Available {
		t.Skip("needs the build tag mutants")
	}
	invariants := map[Mutant]string{
		HealingAcceptsLoss: "1", HealingLowersTolerance: "1", HealingWithoutSources: "2", HealingIgnoresOneGroup: "2",
		HealingDisownsEarly: "3", HealingFillsDisk: "4", HealingDuringOutage: "5", HealingBreaksQuorum: "6", HealingWaitsSilently: "7",
	}
	for _, v := range HealingMutants {
		want := "healing, invariant " + invariants[v] + ":"
		if _, err := Run(caughtBy[v], v); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want an error with %q", v, err, want)
		}
	}
}
