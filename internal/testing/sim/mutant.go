package sim

import (
	"fmt"

	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/testing/sim/simmesh"
)

// Mutant is a protocol with one rule turned off. Each was once believed harmless.
type Mutant string

// The mutants.
const (
	Correct             Mutant = ""
	AckBeforeSync       Mutant = "ack-before-sync"       // one replica acknowledges before its fsync
	ReadBeforeSync      Mutant = "read-before-sync"      // a record can be read before its fsync
	NoWriteBack         Mutant = "no-write-back"         // a read returns although votes differ
	OneRound            Mutant = "one-round"             // last writer wins, by the clock
	SharedVersions      Mutant = "shared-versions"       // two transactions may draw the same nonce
	NewestOnly          Mutant = "newest-only"           // votes are compared by newest version
	TwoEpochs           Mutant = "two-epochs"            // votes of two layouts in one quorum
	NoContentHash       Mutant = "no-content-hash"       // equal versions are taken for equal content
	RepairPastWatermark Mutant = "repair-past-watermark" // write-backs do not carry the watermark
	UnsettledWatermarks Mutant = "unsettled-watermarks"  // a vote may be older than the watermark beside it
	ForgetAttempts      Mutant = "forget-attempts"       // only the last sending of a record counts
	HintIsVote          Mutant = "hint-is-vote"          // a hint counts as the acknowledgement of the group that it is for
	RelayAcks           Mutant = "relay-acks"            // a relay acknowledges a request that it has only sent on
	LossIsRefusal       Mutant = "loss-is-refusal"       // a relay that loses the owner says that nothing was done
	MovedIsOnce         Mutant = "moved-is-once"         // a refusal of a request that was sent twice is taken for both copies
	SeenBelieved        Mutant = "seen-believed"         // what a sender claims to have seen is evidence for its version's time
	RepairUnchecked     Mutant = "repair-unchecked"      // the time of a repair is not checked
	OwnersNotAsked      Mutant = "owners-not-asked"      // a replica without evidence does not ask the other owners
	VoidRemoves         Mutant = "void-removes"          // a void of the current content only removes the record of the version
	VoidForgotten       Mutant = "void-forgotten"        // a restart forgets the voids of older versions
	VoidByOne           Mutant = "void-by-one"           // one replica acknowledges a void
	VersionOfOne        Mutant = "version-of-one"        // a read by version asks one replica
	UnverifiedListing   Mutant = "unverified-listing"    // a get reads a log that differs from the resolved records

	SealAtDoor       Mutant = "seal-at-door"      // a record's epoch is checked when it arrives, not in the order of the log
	SealForgotten    Mutant = "seal-forgotten"    // a crash forgets the epoch record
	ShortSeal        Mutant = "short-seal"        // a backend takes over from one old owner fewer
	EmptyDirVotes    Mutant = "empty-dir-votes"   // a lost directory has no new birth
	SnapshotVotes    Mutant = "snapshot-votes"    // nor has one that was replaced by an older copy
	VoteBeforeDone   Mutant = "vote-before-done"  // a backend votes when it becomes the owner
	OverlappingMoves Mutant = "overlapping-moves" // two groups of a range are switched at once
	DestroyMoving    Mutant = "destroy-moving"    // tombstones are destroyed while a backend takes over from their owners
	AmnesicDonor     Mutant = "amnesic-donor"     // a lost directory gives what it has to a backend that takes over
	UnreadyDonor     Mutant = "unready-donor"     // so does a backend that takes over itself
	CorruptDonor     Mutant = "corrupt-donor"     // an old owner leaves out records that it cannot read
	MergeNewestOnly  Mutant = "merge-newest-only" // a backend does not pull records older than the newest it has of an object
	OwnGroupOnly     Mutant = "own-group-only"    // a request is stale only if the owner in its own group has changed
	EpochUnchecked   Mutant = "epoch-unchecked"   // the keepers take a layout that was made from an older one
	ProgressAhead    Mutant = "progress-ahead"    // a backend notes what it has taken over before that is durable
	HintsLeft        Mutant = "hints-left"        // a node keeps hints of what has moved away from it

	WatermarksLeft  Mutant = "watermarks-left"   // a backend takes over without the watermark
	TombstonesLeft  Mutant = "tombstones-left"   // a backend takes over without the tombstones
	BelowWatermark  Mutant = "below-watermark"   // a replica takes any record at or below its watermark
	UnionMerge      Mutant = "union-merge"       // a backend keeps what it had copied and no old owner has any more: not in Mutants, see TestLeftoversOfALostOwner
	DestroyOnQuorum Mutant = "destroy-on-quorum" // a tombstone is destroyed when a quorum has it

	// Of compare-and-set, in the runs from seed [Swaps] on.

	JudgedAfresh          Mutant = "judged-afresh"           // a swap that was outbid is made again as if it had never been sent
	OnePhase              Mutant = "one-phase"               // nothing is promised: a swap reads, and stores above that
	OutbidAnew            Mutant = "outbid-anew"             // so is a put
	PrepareOvertakes      Mutant = "prepare-overtakes"       // a promise does not wait for what was written before it
	AppendsUnnamed        Mutant = "appends-unnamed"         // content that is confirmed does not list its appends
	PutsIgnorePromises    Mutant = "puts-ignore-promises"    // a replica takes puts that are older than its promise
	AppendsIgnorePromises Mutant = "appends-ignore-promises" // and appends
	RepairsIgnorePromises Mutant = "repairs-ignore-promises" // and repairs, held or not
	HeldByFewer           Mutant = "held-by-fewer"           // and repairs that one owner fewer holds than every quorum has asked
	PromiseForgotten      Mutant = "promise-forgotten"       // a promise that leaves the table leaves no trace
	PromiseInMemory       Mutant = "promise-in-memory"       // nor does one after a crash
	NoUnconfirmed         Mutant = "no-unconfirmed"          // a swap is refused for what may not stay
	ReadUnconfirmed       Mutant = "read-unconfirmed"        // a get returns what may not stay
	PromisesOfTwoEpochs   Mutant = "promises-of-two-epochs"  // promises of two layouts in one quorum
	BlindByBallot         Mutant = "blind-by-ballot"         // which put is newer is said by the ballots that confirmed them
	SwapBeforeSync        Mutant = "swap-before-sync"        // one replica acknowledges before its fsync
	InheritedAcked        Mutant = "inherited-acked"         // a backend acknowledges what it took over, whatever was promised
	InheritedCounts       Mutant = "inherited-counts"        // and votes for it
	PromisesLeft          Mutant = "promises-left"           // a backend takes over without the promises
	OwnUnderWay           Mutant = "own-under-way"           // a swap is refused while a record of its own may still take effect
	NewestIsState         Mutant = "newest-is-state"         // content is the same if its newest transaction is

	// Of objects that are changed by compare-and-set alone.

	FollowsPlain  Mutant = "follows-plain"  // any object is changed again without new promises
	FollowsTwice  Mutant = "follows-twice"  // and twice by those of one change
	StrictAppends Mutant = "strict-appends" // replicas take plain appends all the same
	StrictBelow   Mutant = "strict-below"   // and swaps below an append
	RefusedLate   Mutant = "refused-late"   // a swap is refused by one that had begun before it was asked for

	// Of fencing tokens, in the runs from seed [Fences] on.

	FenceOfOne     Mutant = "fence-of-one"    // a token is compared with what one replica knows
	FenceDestroyed Mutant = "fence-destroyed" // a tombstone with tokens is destroyed like others
	FenceRemoved   Mutant = "fence-removed"   // a remove leaves a tombstone without tokens
	FenceHistory   Mutant = "fence-history"   // a replica tells the tokens of its base alone
	FenceReclaimed Mutant = "fence-reclaimed" // compaction drops them below a plain base

	LateReply     Mutant = "late-reply"      // a lost channel still delivers what comes
	LoseWaiting   Mutant = "lose-waiting"    // a failed dial forgets the requests that waited for it
	MoveHandedOut Mutant = "move-handed-out" // a reply that the caller has begun to read is asked for again
	MoveFixed     Mutant = "move-fixed"      // a request that must not be sent twice is sent twice
	MoveForEver   Mutant = "move-for-ever"   // there is no limit to moves
	KeepBoth      Mutant = "keep-both"       // two channels may have one slot
	KeepStale     Mutant = "keep-stale"      // a new incarnation resets nothing
	FailAtOnce    Mutant = "fail-at-once"    // a lost channel fails what was on it
	NoRedial      Mutant = "no-redial"       // a peer that is down is not dialled again
)

// Mutants lists all mutants.
var Mutants = []Mutant{
	AckBeforeSync, ReadBeforeSync, NoWriteBack, OneRound, SharedVersions, NewestOnly, TwoEpochs, NoContentHash, RepairPastWatermark,
	UnsettledWatermarks, ForgetAttempts, HintIsVote, RelayAcks, LossIsRefusal, MovedIsOnce,
	SeenBelieved, RepairUnchecked, OwnersNotAsked,
	VoidRemoves, VoidForgotten, VoidByOne, VersionOfOne, UnverifiedListing,
	SealAtDoor, SealForgotten, ShortSeal, EmptyDirVotes, SnapshotVotes, VoteBeforeDone, OverlappingMoves, AmnesicDonor, UnreadyDonor, CorruptDonor,
	MergeNewestOnly, OwnGroupOnly, EpochUnchecked, ProgressAhead, HintsLeft,
	WatermarksLeft, TombstonesLeft, BelowWatermark, DestroyOnQuorum, DestroyMoving,
	LateReply, LoseWaiting, MoveHandedOut, MoveFixed, MoveForEver, KeepBoth, KeepStale, FailAtOnce, NoRedial,
}

// SwapMutants lists those of compare-and-set.
var SwapMutants = []Mutant{
	JudgedAfresh, OnePhase, OutbidAnew, PrepareOvertakes, AppendsUnnamed, PutsIgnorePromises, AppendsIgnorePromises, RepairsIgnorePromises, HeldByFewer,
	PromiseForgotten, PromiseInMemory, NoUnconfirmed, ReadUnconfirmed, PromisesOfTwoEpochs, BlindByBallot, SwapBeforeSync,
	PromisesLeft, InheritedAcked, InheritedCounts, OwnUnderWay, NewestIsState,
	FollowsPlain, FollowsTwice, StrictAppends, StrictBelow, RefusedLate,
}

// FenceMutants lists those of fencing tokens.
var FenceMutants = []Mutant{FenceOfOne, FenceDestroyed, FenceRemoved, FenceHistory, FenceReclaimed}

// inCore maps each mutant that changes a state machine of internal/core to the rules that it
// switches off. These mutants need the build tag "mutants". The other mutants change only
// the simulator's own nodes and clients.
var inCore = map[Mutant][]mutant.Name{
	AppendsUnnamed:      {mutant.AppendsUnnamed},
	BlindByBallot:       {mutant.BlindByBallot},
	FailAtOnce:          {mutant.FailAtOnce},
	FenceOfOne:          {mutant.FenceOfOne},
	FenceRemoved:        {mutant.RemovesUnfence},
	FollowsPlain:        {mutant.FollowsPlain},
	ForgetAttempts:      {mutant.ForgetAttempts},
	HeldByFewer:         {mutant.HeldByFewer},
	HintIsVote:          {mutant.HintVotes},
	InheritedCounts:     {mutant.InheritedCounts},
	JudgedAfresh:        {mutant.JudgedAfresh},
	KeepBoth:            {mutant.KeepBoth},
	KeepStale:           {mutant.KeepStale},
	LoseWaiting:         {mutant.LoseWaiting},
	MoveFixed:           {mutant.MoveFixed},
	MoveForEver:         {mutant.MoveForEver},
	NewestIsState:       {mutant.NewestIsState},
	NoRedial:            {mutant.NoRedial},
	NoUnconfirmed:       {mutant.NoUnconfirmed},
	OnePhase:            {mutant.OnePhase},
	OneRound:            {mutant.OneRound},
	OwnUnderWay:         {mutant.OwnUnderWay},
	PromiseForgotten:    {mutant.PromiseForgotten},
	PromisesOfTwoEpochs: {mutant.KeepVotes},
	ReadUnconfirmed:     {mutant.ReadsUnconfirmed},
	RefusedLate:         {mutant.RefusedLate},
	ShortSeal:           {mutant.ShortSeal},
	StrictAppends:       {mutant.StrictUnseen},
	TwoEpochs:           {mutant.KeepVotes},
	UnsettledWatermarks: {mutant.UnsettledWatermarks},
	UnverifiedListing:   {mutant.UnverifiedListing},

	// The states that these two reads resolve do not describe the holders' logs, so
	// their listings cannot be verified.
	NewestOnly:  {mutant.NewestOnly, mutant.UnverifiedListing},
	NoWriteBack: {mutant.NoWriteBack, mutant.UnverifiedListing},
}

// available returns an error if this binary cannot run the mutant.
func (v Mutant) available() error {
	if inCore[v] != nil && !mutant.Available {
		return fmt.Errorf("the mutant %q changes internal/core: run go test with -tags mutants", v)
	}
	return nil
}

// links returns the mutants of the simulated mesh that v switches on.
func (v Mutant) links() simmesh.Mutants {
	return simmesh.Mutants{LateReply: v == LateReply, MoveHandedOut: v == MoveHandedOut}
}
