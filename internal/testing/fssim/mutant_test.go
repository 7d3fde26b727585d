package fssim

import (
	"maps"
	"os"
	"regexp"
	"slices"
	"testing"

	"github.com/foci-store/foci/internal/core/mutant"
)

// These patterns match the violations that show real harm. A mutant must cause such a violation, and not
// only a leak or a stuck call, which could be a side effect of the way in which the rule is switched off.
const (
	missingData     = `needs block`
	wrongResult     = `but the states of the model|listing that lacks`
	brokenTree      = `damaged or missing|input/output error`
	changedSnapshot = `the snapshot has changed`
	lostAfterSync   = `sync .* is not committed`
)

// caughtBy holds, for each mutant, the expected violation and a seed that shows it. A change of the
// simulator or of the machine moves these seeds, so the test searches onward from them.
var caughtBy = map[mutant.Name]struct {
	seed      uint64
	violation string
}{
	mutant.SlotBeforeBlocks:        {968, missingData},
	mutant.CheckpointAhead:         {449, wrongResult},
	mutant.ReplayWithoutLease:      {96, wrongResult},
	mutant.ReplayWithoutApplied:    {1209, wrongResult},
	mutant.TakeoverWithoutSeal:     {443, lostAfterSync},
	mutant.SealBelowGuess:          {94, `may replace a seal`},
	mutant.SealFromStart:           {26, wrongResult},
	mutant.SweepCheckpointedBlocks: {30, missingData},
	mutant.RmdirWithoutLease:       {1560, `rmdir .* succeeded, but the model gives: ENOTEMPTY`},
	mutant.ParentBeforeChild:       {166, brokenTree},
	mutant.MoveWithoutRenameLease:  {1653, `rename .* succeeded, but the model gives: EINVAL`},
	mutant.RemoveDuringNameLease:   {43, `changed a name that .* trusts`},
	mutant.RemoveDuringTreeLease:   {249, wrongResult},
	mutant.TreeLeaseCoversOldPages: {302, wrongResult},
	mutant.MovedRowWithoutJournal:  {2892, brokenTree},
	mutant.ReleaseBeforeFlush:      {4, wrongResult},
	mutant.UnknownSlotFailed:       {611, missingData},
	mutant.FreeBeforeCommit:        {737, missingData},

	mutant.PageBeforeCarriedBlocks:  {3, missingData},
	mutant.DropCarriedBeforeCommit:  {49, missingData},
	mutant.ReplayWithoutBlocks:      {75, missingData},
	mutant.ReplayPartialBlock:       {1949, missingData},
	mutant.CheckpointWithoutContent: {14, wrongResult},

	mutant.SnapshotWithoutHeartbeat: {1671, changedSnapshot},
	mutant.ResumeWithoutCatalog:     {10, changedSnapshot},
	mutant.CheckpointWithoutSaving:  {7, changedSnapshot},
	mutant.ReplayWithoutSaving:      {162, changedSnapshot},
	mutant.SnapshotReadsLivePage:    {7, changedSnapshot},
	mutant.FreeBlockOfSnapshot:      {10, changedSnapshot},
	mutant.FreePageOfSnapshot:       {7, changedSnapshot},

	mutant.ChangesAfterEarlyAcknowledgment: {1352, changedSnapshot},

	mutant.KernelRestartsStaleness: {2, wrongResult},
}

// searchSeeds is the number of seeds within which each mutant must be caught.
const searchSeeds = 10_000

// TestMutantsAreCaught shows that each rule of the protocol is necessary: some seed passes with the
// rule and fails without it. With -v, it prints the seeds for caughtBy and the violations.
func TestMutantsAreCaught(t *testing.T) {
	if !mutant.Available {
		t.Skip("needs the build tag mutants")
	}
	for _, name := range slices.Sorted(maps.Keys(caughtBy)) {
		t.Run(string(name), func(t *testing.T) {
			first, expected := caughtBy[name].seed, regexp.MustCompile(caughtBy[name].violation)
			for seed := first; seed < first+searchSeeds; seed++ {
				restore := mutant.Choose(name)
				_, violation := Run(seed, nil)
				restore()
				if violation == nil || !expected.MatchString(violation.Error()) {
					continue
				}
				if _, err := Run(seed, nil); err != nil {
					t.Fatalf("seed %d also fails with the rule: %v", seed, err)
				}
				t.Logf("seed %d: %v\nto see it again: %s", seed, violation, replay(seed, name))
				return
			}
			t.Errorf("none of %d seeds shows %q without the rule", searchSeeds, expected)
		})
	}
}

func TestEachMutantHasASeed(t *testing.T) {
	source, err := os.ReadFile("../../core/mutant/filesystem.go")
	if err != nil {
		t.Fatal(err)
	}
	names := regexp.MustCompile(`Name = "([^"]+)"`).FindAllSubmatch(source, -1)
	for _, m := range names {
		if _, ok := caughtBy[mutant.Name(m[1])]; !ok {
			t.Errorf("mutant %s is missing from caughtBy", m[1])
		}
	}
	if len(names)+1 != len(caughtBy) { // SealBelowGuess is declared with the mutants of the store.
		t.Errorf("found %d mutants, and caughtBy has %d", len(names), len(caughtBy))
	}
}
