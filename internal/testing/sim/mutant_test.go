package sim

import (
	"errors"
	"os"
	"slices"
	"testing"

	"github.com/foci-store/foci/internal/core/invariant"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/testing/check"
	"github.com/foci-store/foci/internal/testing/sim/simmesh"
)

// caughtBy has a seed for each broken mutant that shows it to be broken. A
// change of the simulator may ask for other seeds; finding none within
// searchSeeds is a failure of the simulator.
var caughtBy = map[Mutant]uint64{
	AckBeforeSync:         3,
	ReadBeforeSync:        77,
	NoWriteBack:           2,
	OneRound:              1,
	SharedVersions:        8,
	NewestOnly:            5,
	TwoEpochs:             239,
	NoContentHash:         14,
	RepairPastWatermark:   58,
	UnsettledWatermarks:   26,
	ForgetAttempts:        123,
	HintIsVote:            1,
	RelayAcks:             6,
	LossIsRefusal:         72,
	MovedIsOnce:           40,
	SeenBelieved:          6,
	RepairUnchecked:       6,
	OwnersNotAsked:        15,
	VoidRemoves:           3,
	VoidForgotten:         5,
	VoidByOne:             1,
	VersionOfOne:          319,
	UnverifiedListing:     94,
	SealAtDoor:            403,
	SealForgotten:         108,
	ShortSeal:             3,
	EmptyDirVotes:         4,
	SnapshotVotes:         9,
	VoteBeforeDone:        66,
	OverlappingMoves:      148,
	DestroyMoving:         38,
	AmnesicDonor:          4016,
	UnreadyDonor:          330,
	CorruptDonor:          75,
	MergeNewestOnly:       4,
	OwnGroupOnly:          343,
	EpochUnchecked:        9,
	ProgressAhead:         899,
	HintsLeft:             13,
	WatermarksLeft:        58,
	TombstonesLeft:        2,
	BelowWatermark:        31,
	DestroyOnQuorum:       25,
	LateReply:             2,
	LoseWaiting:           1,
	MoveHandedOut:         1,
	MoveFixed:             1,
	MoveForEver:           1,
	KeepBoth:              3,
	KeepStale:             1,
	FailAtOnce:            1,
	NoRedial:              1,
	JudgedAfresh:          Swaps + 1,
	OnePhase:              Swaps,
	OutbidAnew:            Swaps + 4,
	PrepareOvertakes:      Swaps,
	AppendsUnnamed:        Swaps + 69,
	PutsIgnorePromises:    Swaps,
	AppendsIgnorePromises: Swaps + 446,
	RepairsIgnorePromises: Swaps + 165,
	HeldByFewer:           Swaps + 182,
	PromiseForgotten:      Swaps + 11,
	PromiseInMemory:       Swaps + 198,
	NoUnconfirmed:         Swaps + 1,
	ReadUnconfirmed:       Swaps + 60,
	PromisesOfTwoEpochs:   Swaps + 13,
	BlindByBallot:         Swaps,
	SwapBeforeSync:        Swaps + 3,
	PromisesLeft:          Swaps + 26,
	InheritedAcked:        Swaps + 366,
	InheritedCounts:       Swaps + 661,
	OwnUnderWay:           Swaps + 605,
	NewestIsState:         Swaps + 2551,
	FollowsPlain:          Swaps,
	FollowsTwice:          Swaps + 14,
	StrictAppends:         Swaps + 8,
	StrictBelow:           Swaps + 32,
	RefusedLate:           Swaps + 2,
	FenceOfOne:            Fences + 3,
	FenceDestroyed:        Fences + 4,
	FenceRemoved:          Fences + 1,
	FenceHistory:          Fences + 513,
	FenceReclaimed:        Fences + 513,
	DigestOfCurrent:       Versions + 24,
	VersionsUndelivered:   Versions,
	MovesCurrentOnly:      Versions + 14,
	DeleteUnsettled:       Versions,
	RefusedKept:           Versions + 2,
	UnconfirmedKept:       Versions + 24,
	ErasurePurged:         Versions + 3,
	UndecidedDropped:      Versions + 219,
	UnversionedAccepted:   Versions + 44,
	FloorForgotten:        Versions + 206,
	LostRepaired:          Versions + 3083,
	FloorUnchecked:        Inserts + 332,
	DeletionsIgnored:      Inserts + 257,
	HeadUnadmitted:        Copies,
	FlightUnnoticed:       Copies + 13,
	QuorumAsked:           Copies + 7,
	DeadClaimed:           Copies,
	ClosingAdmits:         Copies + 22,
	HeldByKey:             Copies + 158,
	BasesUncompared:       Copies + 2223,
	GuessByClock:          Slots + 10,
	GuessBelowNewest:      Slots + 3,
	SealByClock:           Slots + 235,
	SealWithoutAnchor:     Slots + 5,
	ForwarderAcks:         Forwards + 2,
	CopyLossIsRefusal:     Forwards + 17,
	LostUploadUnsent:      Forwards + 112,
	StepUnmerged:          Regroups + Swaps,
	StepWhileUnsettled:    Regroups + Swaps + 186,
	RefillFromCurrent:     Regroups + Swaps + 337,
	HeldByHalf:            Regroups + Swaps + 7,
	MergeIgnoresPromises:  Regroups + Swaps + 2,
	RegroupPromisesLeft:   Regroups + Swaps + 57,
	RegroupDoubtsLeft:     Regroups + Swaps + 57,
	HistoryTrusted:        Regroups + Swaps + 1769,
	ForcedListed:          Regroups + Swaps + 626,
	RegroupWatermarksLeft: Regroups + Swaps + 24,
	RegroupHistoryLeft:    Regroups + 1,
	LeftoversKept:         Regroups + 224,
	JoinerUnswept:         Regroups + Swaps + 99,
	LeaverSwept:           Regroups + Swaps + 1,
	DestroyRegrouping:     Regroups + 1,
	FreeRegrouping:        Regroups + Copies + 172,
	ShardsAckedByQuorum:   Codes + 1,
	ShrunkUncovered:       Codes + 1,
	ShrunkUnverified:      Codes + 216,
	GrownByShards:         Codes + 297,
	ShardSatisfiesFull:    Codes + 8,
	LateShardReplaces:     Codes + 1,
	ShardCopiedVerbatim:   Codes + 18,
	DecodedUnverified:     Codes + 1,
	AbandonedUnproven:     Codes + 10,
	AbandonedDropped:      Codes + 19,
	MovedShardTrusted:     Codes + 49,
	MovedWithStubs:        Codes + 4,
	LeftUnexpanded:        Codes + 247,
	ReformUnsealed:        Codes + 4,
	StageWithStubs:        Codes + 94,
	DoubtOutvoted:         Refills + Swaps + 8,

	WideAckedByFewerCopies:  Codes + Wide + 4,
	WideAckedByMinority:     Codes + Wide + 989,
	FullsRuledOutByQuorum:   Codes + Wide + 371,
	ShrunkBesideFewerCopies: Codes + Wide + 5,
	ShrunkOutOfOrder:        Codes + Wide + 3,
	MissingTakenAsUnwritten: Codes + Wide + 224,

	RecodedOneByOne:          recodeSeed(1),
	RecodedWithFewerCopies:   recodeSeed(1),
	RecodedOutOfStep:         recodeSeed(1),
	RecodedAcrossEpochs:      recodeSeed(18),
	RecodedCopiesShrunkEarly: Codes + Recodes + Wide + 4,
	RecodingEndsEarly:        recodeSeed(1),
	RebuiltInNewCode:         recodeSeed(1),
	WriteMixesCodes:          Codes + Recodes + Wide + 33,
	OldCodeForgotten:         recodeSeed(1),
	StubTakenAsGap:           recodeSeed(1),
	MergedAsMissing:          recodeSeed(353),
	TornCensusTrusted:        recodeSeed(17),

	CopiesUnreported:      Feeds + Regroups + Versions + 4,
	HoleForgotten:         Feeds + Regroups + Versions + 4,
	CursorOfLostDisk:      Feeds + Regroups + Versions + 14,
	ImportsUnreported:     Feeds + Regroups + Versions + 126,
	MinoritySettled:       Feeds + 88,
	CursorPassesOpen:      Feeds + Regroups + Fences + 379,
	ThroughPassesOpen:     Feeds + Regroups + Versions + 10,
	ThroughByOneGroup:     Feeds + Regroups + Versions + 18,
	SettledByOne:          Feeds + 1896,
	MergingDrained:        Feeds + Regroups + Swaps + 1195,
	DestructionUnreported: Feeds + Voids + 862,
	FormerOwnersIgnored:   Feeds + 275,

	HealingAcceptsLoss:     Heals + Voids + 7,
	HealingLowersTolerance: Heals + Fences + 5,
	HealingWithoutSources:  Heals + Codes + 17,
	HealingIgnoresOneGroup: Heals + Fences + 53,
	HealingDisownsEarly:    Heals + Codes + 4,
	HealingFillsDisk:       Heals + Codes + 1,
	HealingDuringOutage:    Heals + Codes + 20,
	HealingBreaksQuorum:    Heals + Regroups + Swaps + 4,
	HealingWaitsSilently:   Heals + Swaps + 2,

	PlacementSharesDisk:      Places + Codes + 1,
	PlacementPrefersSpace:    Places + Regroups + 3,
	PlacementLowersTolerance: Places + Regroups + 2,
	PlacementFollowsRoom:     Places + Regroups + 3,
	PlacementIgnoresWaits:    Places + Regroups + 3,
	PlacementMovesManualData: Places + Regroups + 3,

	RangeWithoutQuorum: Lists + 3,
	OmissionByQuorum:   Lists + 38,
	MinorityListed:     Lists + 1,

	FenceIgnored:        Reclaims + Copies,
	ChunkUnchecked:      Reclaims + Copies + 1,
	RemovedByClock:      Reclaims + Copies + 7,
	RemovedUnfreed:      Reclaims + Copies + 61,
	ErasedByQuorum:      Reclaims + Versions + 296,
	MentionedDestroyed:  Reclaims + Versions + 41,
	LateKeepAccepted:    Reclaims + Versions + 11,
	LateTagAccepted:     Reclaims + Versions + 132,
	LateHistoryAccepted: Reclaims + Versions + 11,
}

var allMutants = slices.Concat(
	Mutants, SwapMutants, FenceMutants, VersionMutants, CopyMutants, SlotMutants, RegroupMutants, CodeMutants, RefillMutants, ForwardMutants, FeedMutants,
	WideMutants, RecodeMutants, HealingMutants, PlacementMutants, ListMutants, ReclaimMutants,
)

// searchSeeds is enough for three of the rarest, of which one in 1,500 shows itself.
const searchSeeds = 10_000

// broken reports whether a run has found a broken promise, and not merely that
// too little happened in it.
func broken(err error) bool {
	var b *check.Broken
	var l *simmesh.Broken
	var v invariant.Violation
	return errors.As(err, &b) || errors.As(err, &l) || errors.As(err, &v)
}

// TestMutantsAreCaught proves that the checkers can fail, and for which
// reasons.
func TestMutantsAreCaught(t *testing.T) {
	if !mutant.Available {
		t.Skip("needs the build tag mutants")
	}
	for _, v := range allMutants {
		t.Run(string(v), func(t *testing.T) {
			seed, ok := caughtBy[v]
			if !ok {
				t.Fatalf("no seed is known that catches %q: search with FOCI_SEARCH_MUTANTS=stale go test -tags mutants ./internal/testing/sim -run TestMutantsSearch -v", v)
			}
			_, err := Run(seed, v)
			if !broken(err) {
				t.Fatalf("seed %d does not catch %q any more (%v): search with FOCI_SEARCH_MUTANTS=stale go test -tags mutants ./internal/testing/sim -run TestMutantsSearch -v", seed, v, err)
			}
			if _, err := runSeed(seed, Correct); err != nil {
				t.Fatalf("seed %d fails without the mutant too: %v", seed, err)
			}
		})
	}
}

// TestMutantsSearch finds seeds for each mutant anew: the first few, and how
// many runs each took on the average. With FOCI_SEARCH_MUTANTS=stale, it finds
// one seed for each mutant that its seed in caughtBy does not catch.
func TestMutantsSearch(t *testing.T) {
	if os.Getenv("FOCI_SEARCH_MUTANTS") == "" && budget() < searchSeeds {
		t.Skipf("takes minutes: set FOCI_SEARCH_MUTANTS=1, or run %d seeds or more", searchSeeds)
	}
	enough, onlyStale := 3, os.Getenv("FOCI_SEARCH_MUTANTS") == "stale"
	if onlyStale {
		enough = 1
	}
	for _, v := range allMutants {
		t.Run(string(v), func(t *testing.T) {
			if err := v.available(); err != nil {
				t.Skip(err)
			}
			if onlyStale {
				if _, err := Run(caughtBy[v], v); broken(err) {
					return
				}
			}
			var found []uint64
			first := firstSeedFor(v)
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

// firstSeedFor returns the first seed of the runs that can catch a mutant.
func firstSeedFor(v Mutant) uint64 {
	known := caughtBy[v] - caughtBy[v]%Swaps // the workload of the known seed
	switch {
	case slices.Contains(ReclaimMutants, v):
		return known
	case slices.Contains(SwapMutants, v):
		return Swaps
	case slices.Contains(FenceMutants, v):
		return Fences
	case caughtBy[v] >= Inserts && slices.Contains(VersionMutants, v):
		return Inserts
	case slices.Contains(VersionMutants, v):
		return Versions
	case slices.Contains(CopyMutants, v):
		return Copies
	case slices.Contains(SlotMutants, v):
		return Slots
	case slices.Contains(CodeMutants, v):
		return Codes
	case slices.Contains(WideMutants, v):
		return Codes + Wide
	case slices.Contains(RecodeMutants, v):
		return max(Codes+Recodes, caughtBy[v]-caughtBy[v]%Recodes)
	case slices.Contains(RefillMutants, v):
		return Refills + Swaps
	case slices.Contains(ListMutants, v):
		return Lists
	case slices.Contains(ForwardMutants, v):
		return Forwards
	case slices.Contains(FeedMutants, v):
		return max(Feeds, known)
	case slices.Contains(HealingMutants, v):
		return max(Heals, known)
	case slices.Contains(PlacementMutants, v):
		return max(Places, known)
	case slices.Contains(RegroupMutants, v):
		return max(Regroups, known)
	}
	return 1
}
