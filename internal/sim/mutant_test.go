package sim

import (
	"errors"
	"os"
	"slices"
	"testing"

	"github.com/foci-store/foci/internal/check"
	"github.com/foci-store/foci/internal/core/invariant"
	"github.com/foci-store/foci/internal/sim/mesh"
)

// caughtBy has a seed for each broken mutant that shows it to be broken. A
// change of the simulator may ask for other seeds; finding none within
// searchSeeds is a failure of the simulator.
var caughtBy = map[Mutant]uint64{
	AckBeforeSync:         3,
	ReadBeforeSync:        21,
	NoWriteBack:           1,
	OneRound:              1,
	SharedVersions:        4,
	NewestOnly:            5,
	TwoEpochs:             33,
	NoContentHash:         14,
	RepairPastWatermark:   635,
	UnsettledWatermarks:   2930,
	ForgetAttempts:        31,
	HintIsVote:            5,
	RelayAcks:             2,
	LossIsRefusal:         151,
	MovedIsOnce:           40,
	SeenBelieved:          6,
	RepairUnchecked:       6,
	OwnersNotAsked:        2,
	VoidRemoves:           3,
	VoidForgotten:         1,
	VoidByOne:             12,
	VersionOfOne:          1049,
	UnverifiedListing:     94,
	SealAtDoor:            94,
	SealForgotten:         145,
	ShortSeal:             3,
	EmptyDirVotes:         9,
	SnapshotVotes:         516,
	VoteBeforeDone:        356,
	OverlappingMoves:      164,
	DestroyMoving:         451,
	AmnesicDonor:          4016,
	UnreadyDonor:          367,
	CorruptDonor:          123,
	MergeNewestOnly:       5,
	OwnGroupOnly:          169,
	EpochUnchecked:        4,
	ProgressAhead:         153,
	HintsLeft:             13,
	WatermarksLeft:        31,
	TombstonesLeft:        2,
	BelowWatermark:        31,
	DestroyOnQuorum:       196,
	LateReply:             1,
	LoseWaiting:           1,
	MoveHandedOut:         3,
	MoveFixed:             1,
	MoveForEver:           1,
	KeepBoth:              3,
	KeepStale:             1,
	FailAtOnce:            1,
	NoRedial:              1,
	JudgedAfresh:          Swaps + 1,
	OnePhase:              Swaps,
	OutbidAnew:            Swaps + 12,
	PrepareOvertakes:      Swaps + 10,
	AppendsUnnamed:        Swaps + 57,
	PutsIgnorePromises:    Swaps + 1,
	AppendsIgnorePromises: Swaps + 55,
	RepairsIgnorePromises: Swaps + 232,
	HeldByFewer:           Swaps + 808,
	PromiseForgotten:      Swaps,
	PromiseInMemory:       Swaps + 198,
	NoUnconfirmed:         Swaps + 1,
	ReadUnconfirmed:       Swaps + 60,
	PromisesOfTwoEpochs:   Swaps + 57,
	BlindByBallot:         Swaps + 5,
	SwapBeforeSync:        Swaps + 3,
	PromisesLeft:          Swaps + 159,
	InheritedAcked:        Swaps + 1254,
	InheritedCounts:       Swaps + 1414,
	OwnUnderWay:           Swaps + 605,
	NewestIsState:         Swaps + 457,
	FollowsPlain:          Swaps + 1,
	FollowsTwice:          Swaps + 14,
	StrictAppends:         Swaps + 8,
	StrictBelow:           Swaps + 32,
	RefusedLate:           Swaps,
	FenceOfOne:            Fences + 3,
	FenceDestroyed:        Fences + 1,
	FenceRemoved:          Fences + 1,
	FenceHistory:          Fences + 513,
	FenceReclaimed:        Fences + 513,
}

// searchSeeds is enough for three of the rarest, of which one in 1,500 shows itself.
const searchSeeds = 10_000

// broken reports whether a run has found a broken promise, and not merely that
// too little happened in it.
func broken(err error) bool {
	var b *check.Broken
	var l *mesh.Broken
	var v invariant.Violation
	return errors.As(err, &b) || errors.As(err, &l) || errors.As(err, &v)
}

// TestMutantsAreCaught proves that the checkers can fail, and for which
// reasons.
func TestMutantsAreCaught(t *testing.T) {
	for _, v := range slices.Concat(Mutants, SwapMutants, FenceMutants) {
		t.Run(string(v), func(t *testing.T) {
			seed, ok := caughtBy[v]
			if !ok {
				t.Fatalf("no seed is known that catches %q: search with FOCI_SEARCH_MUTANTS=1 go test ./internal/sim -run TestMutantsSearch -v", v)
			}
			_, err := Run(seed, v)
			if !broken(err) {
				t.Fatalf("seed %d does not catch %q any more (%v): search with FOCI_SEARCH_MUTANTS=1 go test ./internal/sim -run TestMutantsSearch -v", seed, v, err)
			}
			if _, err := Run(seed, Correct); err != nil {
				t.Fatalf("seed %d fails without the mutant too: %v", seed, err)
			}
		})
	}
}

// TestMutantsSearch finds seeds for each mutant anew: the first few, and how
// many runs each took on the average.
func TestMutantsSearch(t *testing.T) {
	if os.Getenv("FOCI_SEARCH_MUTANTS") == "" && budget() < searchSeeds {
		t.Skipf("takes minutes: set FOCI_SEARCH_MUTANTS=1, or run %d seeds or more", searchSeeds)
	}
	const enough = 3
	for _, v := range slices.Concat(Mutants, SwapMutants, FenceMutants) {
		t.Run(string(v), func(t *testing.T) {
			var found []uint64
			first := uint64(1)
			switch {
			case slices.Contains(SwapMutants, v):
				first = Swaps
			case slices.Contains(FenceMutants, v):
				first = Fences
			}
			for seed := first; seed < first+searchSeeds && len(found) < enough; seed++ {
				if _, err := Run(seed, v); broken(err) {
					found = append(found, seed)
				}
			}
			t.Logf("caught by seeds %d", found)
			if len(found) < enough {
				t.Errorf("caught by %d of %d seeds, want %d", len(found), searchSeeds, enough)
			}
		})
	}
}
