package sim

import (
	"fmt"

	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/testing/sim/simmesh"
)

// Mutant names a variant of the protocol with one rule disabled. The simulator must detect
// each mutant, which shows that the rule is needed and that the checks work.
type Mutant string

// The mutants.
const (
	Correct             Mutant = ""
	AckBeforeSync       Mutant = "ack-before-sync"       // one replica acknowledges before its fsync
	ReadBeforeSync      Mutant = "read-before-sync"      // a record can be read before its fsync
	NoWriteBack         Mutant = "no-write-back"         // a read returns although replica states differ
	OneRound            Mutant = "one-round"             // last writer wins, by the clock
	SharedVersions      Mutant = "shared-versions"       // two transactions may draw the same nonce
	NewestOnly          Mutant = "newest-only"           // replica states are compared by their newest version only
	TwoEpochs           Mutant = "two-epochs"            // one quorum mixes responses from two layouts
	NoContentHash       Mutant = "no-content-hash"       // equal versions are assumed to have equal content
	RepairPastWatermark Mutant = "repair-past-watermark" // write-backs do not carry the watermark
	UnsettledWatermarks Mutant = "unsettled-watermarks"  // a replica's state may be older than another replica's watermark
	ForgetAttempts      Mutant = "forget-attempts"       // only the last attempt to send a record counts
	HintIsVote          Mutant = "hint-is-vote"          // a hint counts as the acknowledgement of the group that it is for
	RelayAcks           Mutant = "relay-acks"            // a relay acknowledges a request that it has only forwarded
	LossIsRefusal       Mutant = "loss-is-refusal"       // a relay that loses the owner reports that the request had no effect
	MovedIsOnce         Mutant = "moved-is-once"         // a refusal of one copy of a resent request counts as a refusal of both
	SeenBelieved        Mutant = "seen-believed"         // a sender's claim to have seen a timestamp counts as evidence
	RepairUnchecked     Mutant = "repair-unchecked"      // the time of a repair is not checked
	OwnersNotAsked      Mutant = "owners-not-asked"      // a replica without evidence does not ask the other owners
	VoidRemoves         Mutant = "void-removes"          // a void of the current content only removes the record of the version
	VoidForgotten       Mutant = "void-forgotten"        // a restart forgets the voids of older versions
	VoidByOne           Mutant = "void-by-one"           // one replica acknowledges a void
	VersionOfOne        Mutant = "version-of-one"        // a read by version asks one replica
	UnverifiedListing   Mutant = "unverified-listing"    // a get reads a log that differs from the resolved records

	SealAtDoor       Mutant = "seal-at-door"      // a record's epoch is checked on arrival, not in log order
	SealForgotten    Mutant = "seal-forgotten"    // a crash forgets the epoch record
	ShortSeal        Mutant = "short-seal"        // a range transfer pulls from one fewer old owner than required
	EmptyDirVotes    Mutant = "empty-dir-votes"   // a wiped directory keeps its disk generation
	SnapshotVotes    Mutant = "snapshot-votes"    // a directory restored from an older copy keeps its disk generation
	VoteBeforeDone   Mutant = "vote-before-done"  // a backend joins quorums as soon as it becomes the owner
	OverlappingMoves Mutant = "overlapping-moves" // two groups of a range are switched at once
	DestroyMoving    Mutant = "destroy-moving"    // tombstones are destroyed during a range transfer
	AmnesicDonor     Mutant = "amnesic-donor"     // a lost directory serves as the source of a transfer
	UnreadyDonor     Mutant = "unready-donor"     // a backend that is still merging serves as the source of a transfer
	CorruptDonor     Mutant = "corrupt-donor"     // an old owner leaves out records that it cannot read
	MergeNewestOnly  Mutant = "merge-newest-only" // a transfer skips records older than the newest local record of the object
	OwnGroupOnly     Mutant = "own-group-only"    // a request is stale only if the owner in its own group has changed
	EpochUnchecked   Mutant = "epoch-unchecked"   // the keepers accept a layout derived from an outdated layout
	ProgressAhead    Mutant = "progress-ahead"    // a transfer checkpoints records before they are durable
	HintsLeft        Mutant = "hints-left"        // a node keeps hints for ranges that it does not own

	WatermarksLeft  Mutant = "watermarks-left"   // a transfer omits the watermark
	TombstonesLeft  Mutant = "tombstones-left"   // a transfer omits tombstones
	BelowWatermark  Mutant = "below-watermark"   // a replica takes any record at or below its watermark
	UnionMerge      Mutant = "union-merge"       // a backend keeps copied records that no old owner holds; not in Mutants, see TestLeftoversOfALostOwner
	DestroyOnQuorum Mutant = "destroy-on-quorum" // a tombstone is destroyed when a quorum has it

	// Mutants of compare-and-set, for runs from seed [Swaps] on.

	JudgedAfresh          Mutant = "judged-afresh"           // a preempted swap is retried as if it had never been sent
	OnePhase              Mutant = "one-phase"               // a swap skips the prepare phase: it reads and then writes
	OutbidAnew            Mutant = "outbid-anew"             // a preempted put is retried as if it had never been sent
	PrepareOvertakes      Mutant = "prepare-overtakes"       // a promise does not wait for earlier writes to become durable
	AppendsUnnamed        Mutant = "appends-unnamed"         // confirmed content does not list its appends
	PutsIgnorePromises    Mutant = "puts-ignore-promises"    // a replica accepts puts older than its promise
	AppendsIgnorePromises Mutant = "appends-ignore-promises" // a replica accepts appends older than its promise
	RepairsIgnorePromises Mutant = "repairs-ignore-promises" // a replica accepts any repair older than its promise
	HeldByFewer           Mutant = "held-by-fewer"           // a repair overrides a promise with one fewer holder than required
	PromiseForgotten      Mutant = "promise-forgotten"       // a promise evicted from the table is forgotten
	PromiseInMemory       Mutant = "promise-in-memory"       // a crash forgets all promises
	NoUnconfirmed         Mutant = "no-unconfirmed"          // a swap is refused because of unconfirmed content
	ReadUnconfirmed       Mutant = "read-unconfirmed"        // a get returns unconfirmed content
	PromisesOfTwoEpochs   Mutant = "promises-of-two-epochs"  // one quorum mixes promises from two layouts
	BlindByBallot         Mutant = "blind-by-ballot"         // puts are ordered by the ballots that confirmed them
	SwapBeforeSync        Mutant = "swap-before-sync"        // one replica acknowledges before its fsync
	InheritedAcked        Mutant = "inherited-acked"         // a backend acknowledges transferred records regardless of promises
	InheritedCounts       Mutant = "inherited-counts"        // unconfirmed transferred records count toward a quorum
	PromisesLeft          Mutant = "promises-left"           // a transfer omits the promises
	OwnUnderWay           Mutant = "own-under-way"           // a swap is refused although one of its own records may still take effect
	NewestIsState         Mutant = "newest-is-state"         // content is compared by its newest transaction only

	// Mutants of strict objects, which accept only compare-and-set.

	FollowsPlain  Mutant = "follows-plain"  // the prepare phase is also skipped for objects that are not strict
	FollowsTwice  Mutant = "follows-twice"  // the promises of one change are reused twice
	StrictAppends Mutant = "strict-appends" // replicas accept plain appends to a strict object
	StrictBelow   Mutant = "strict-below"   // replicas accept a swap older than an append
	RefusedLate   Mutant = "refused-late"   // a swap is refused based on a change that began before the swap was requested

	// Mutants of fencing tokens, for runs from seed [Fences] on.

	FenceOfOne     Mutant = "fence-of-one"    // a token is compared with what one replica knows
	FenceDestroyed Mutant = "fence-destroyed" // a tombstone with tokens is destroyed like others
	FenceRemoved   Mutant = "fence-removed"   // a remove leaves a tombstone without tokens
	FenceHistory   Mutant = "fence-history"   // a replica reports only the tokens of its base
	FenceReclaimed Mutant = "fence-reclaimed" // compaction drops tokens below a plain base

	// Mutants of versions, for runs from seed [Versions] on.

	DigestOfCurrent     Mutant = "digest-of-current"    // anti-entropy compares only the current version
	VersionsUndelivered Mutant = "versions-undelivered" // a repair copies only the current version
	MovesCurrentOnly    Mutant = "moves-current-only"   // a transfer copies only the current version
	DeleteUnsettled     Mutant = "delete-unsettled"     // the deletion of a noncurrent version ignores that the version may be becoming current
	RefusedKept         Mutant = "refused-kept"         // a replica counts every versioned record as a version
	UnconfirmedKept     Mutant = "unconfirmed-kept"     // a change builds on a record that only a minority holds
	ErasurePurged       Mutant = "erasure-purged"       // a replica drops an erasure that another replica may lack
	UndecidedDropped    Mutant = "undecided-dropped"    // a replica drops a record whose Keep fact it has missed
	UnversionedAccepted Mutant = "unversioned-accepted" // a versioned bucket accepts plain writes
	LostRepaired        Mutant = "lost-repaired"        // a repair copies records that lost to another ballot
	FloorForgotten      Mutant = "floor-forgotten"      // an object that was destroyed and written again accepts its former versions
	FloorUnchecked      Mutant = "floor-unchecked"      // a replica stores a proposed floor above an inserted version
	DeletionsIgnored    Mutant = "deletions-ignored"    // an insertion that a floor may cover needs only a quorum

	// Mutants of shared uploads, for runs from seed [Copies] on.

	HeadUnadmitted  Mutant = "head-unadmitted"  // a manifest record is stored without a claim
	FlightUnnoticed Mutant = "flight-unnoticed" // a replica reports an upload as unreferenced while it is admitting a manifest record
	QuorumAsked     Mutant = "quorum-asked"     // a claim is removed after asking only a quorum
	DeadClaimed     Mutant = "dead-claimed"     // a dead reference record accepts a claim
	ClosingAdmits   Mutant = "closing-admits"   // a manifest record is stored under a claim that a collector is removing
	HeldByKey       Mutant = "held-by-key"      // multipart uploads to one key share their claim on a copied part
	BasesUncompared Mutant = "bases-uncompared" // a claim is removed although a replica lacks the base that replaced the manifest record

	// Mutants of changes of groups, for runs from seed [Regroups] on.

	StepUnmerged          Mutant = "step-unmerged"           // a step is finished without its merge
	StepWhileUnsettled    Mutant = "step-while-unsettled"    // a redirected change takes any step from an unsettled set
	RefillFromCurrent     Mutant = "refill-from-current"     // refills and range moves merge only from an unsettled set
	HeldByHalf            Mutant = "held-by-half"            // clients ignore that the set is unsettled
	MergeIgnoresPromises  Mutant = "merge-ignores-promises"  // a serving backend stores merged records without marking them as in doubt
	RegroupPromisesLeft   Mutant = "regroup-promises-left"   // the stage Inherit omits the promises
	RegroupDoubtsLeft     Mutant = "regroup-doubts-left"     // the stage Inherit marks no content as in doubt
	HistoryTrusted        Mutant = "history-trusted"         // the stage Inherit trusts content that a source has only as history
	ForcedListed          Mutant = "forced-listed"           // read repair counts a record that a merge forced in after the version query
	RegroupWatermarksLeft Mutant = "regroup-watermarks-left" // a change omits the watermarks
	RegroupHistoryLeft    Mutant = "regroup-history-left"    // a change omits the records below the base
	LeftoversKept         Mutant = "leftovers-kept"          // a group that has left never drops its records
	JoinerUnswept         Mutant = "joiner-unswept"          // a group that missed its sweep joins with its old records
	LeaverSwept           Mutant = "leaver-swept"            // a group drops its records as soon as it leaves
	DestroyRegrouping     Mutant = "destroy-regrouping"      // tombstones are destroyed during a change
	FreeRegrouping        Mutant = "free-regrouping"         // uploads are freed during a change

	// Mutants of erasure coding, for runs from seed [Codes] on.

	ShardsAckedByQuorum Mutant = "shards-acked-by-quorum" // a coded write succeeds when a quorum has its shards
	ShrunkUncovered     Mutant = "shrunk-uncovered"       // a replica shrinks its copy although a group holds nothing
	ShrunkUnverified    Mutant = "shrunk-unverified"      // a replica shrinks its copy without comparing the other shards
	GrownByShards       Mutant = "grown-by-shards"        // a joining group takes a shard although too few full copies exist
	ShardSatisfiesFull  Mutant = "shard-satisfies-full"   // a replica treats a full copy as a duplicate of its shard
	LateShardReplaces   Mutant = "late-shard-replaces"    // a late shard replaces a full copy
	ShardCopiedVerbatim Mutant = "shard-copied-verbatim"  // a replica receives and stores the shard of another position
	DecodedUnverified   Mutant = "decoded-unverified"     // a read does not check decoded content against its hash
	AbandonedUnproven   Mutant = "abandoned-unproven"     // a move skips every record that it cannot decode
	AbandonedDropped    Mutant = "abandoned-dropped"      // a replica drops a shard whose record it cannot decode
	MovedShardTrusted   Mutant = "moved-shard-trusted"    // a move keeps a shard although the former owner has acknowledged a full copy
	MovedWithStubs      Mutant = "moved-with-stubs"       // a move finishes while shards are missing
	LeftUnexpanded      Mutant = "left-unexpanded"        // groups leave before the remaining groups have full copies
	ReformUnsealed      Mutant = "reform-unsealed"        // a replica changes a form although the layout has changed since its census
	StageWithStubs      Mutant = "stage-with-stubs"       // a stage of a change of groups finishes while shards are missing

	// Mutants of wide codes, for coded runs with [Wide].

	WideAckedByFewerCopies  Mutant = "wide-acked-by-fewer-copies" // a write during an outage makes only m full copies
	WideAckedByMinority     Mutant = "wide-acked-by-minority"     // a write during an outage does not wait for a quorum
	FullsRuledOutByQuorum   Mutant = "fulls-ruled-out-by-quorum"  // a quorum without full copies proves that there are none
	ShrunkBesideFewerCopies Mutant = "shrunk-beside-fewer-copies" // shrinking during an outage leaves only m full copies
	ShrunkOutOfOrder        Mutant = "shrunk-out-of-order"        // replicas rely on each other's full copies
	MissingTakenAsUnwritten Mutant = "missing-taken-as-unwritten" // a lost full copy is replaced by a shard

	// Mutants of refills, for runs from seed [Refills] on.

	DoubtOutvoted Mutant = "doubt-outvoted" // a node skips a reader's confirmation if, counting all groups, enough replicas have no doubt

	// Mutants of forwarding, for runs from seed [Forwards] on.

	ForwarderAcks     Mutant = "forwarder-acks"       // a forwarder that has stored a record acknowledges it for the other replicas
	CopyLossIsRefusal Mutant = "copy-loss-is-refusal" // a forwarder that loses a replica reports that the copy had no effect
	LostUploadUnsent  Mutant = "lost-upload-unsent"   // a client that loses its forwarder assumes that no copy had an effect

	LateReply     Mutant = "late-reply"      // a lost channel still delivers responses
	LoseWaiting   Mutant = "lose-waiting"    // a failed dial forgets the requests that waited for it
	MoveHandedOut Mutant = "move-handed-out" // a request is resent after the caller began to read its response
	MoveFixed     Mutant = "move-fixed"      // a request that must not be sent twice is sent twice
	MoveForEver   Mutant = "move-for-ever"   // a request may move between channels without limit
	KeepBoth      Mutant = "keep-both"       // two channels may share a slot
	KeepStale     Mutant = "keep-stale"      // a link keeps its old state when the peer restarts
	FailAtOnce    Mutant = "fail-at-once"    // a lost channel fails its requests instead of moving them
	NoRedial      Mutant = "no-redial"       // a peer that is down is not dialled again
)

// Mutants lists the mutants for runs without compare-and-set. The other lists follow.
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

// SwapMutants lists the mutants of compare-and-set.
var SwapMutants = []Mutant{
	JudgedAfresh, OnePhase, OutbidAnew, PrepareOvertakes, AppendsUnnamed, PutsIgnorePromises, AppendsIgnorePromises, RepairsIgnorePromises, HeldByFewer,
	PromiseForgotten, PromiseInMemory, NoUnconfirmed, ReadUnconfirmed, PromisesOfTwoEpochs, BlindByBallot, SwapBeforeSync,
	PromisesLeft, InheritedAcked, InheritedCounts, OwnUnderWay, NewestIsState,
	FollowsPlain, FollowsTwice, StrictAppends, StrictBelow, RefusedLate,
}

// FenceMutants lists the mutants of fencing tokens.
var FenceMutants = []Mutant{FenceOfOne, FenceDestroyed, FenceRemoved, FenceHistory, FenceReclaimed}

// VersionMutants lists the mutants of versions.
var VersionMutants = []Mutant{
	DigestOfCurrent, VersionsUndelivered, MovesCurrentOnly, DeleteUnsettled, RefusedKept, UnconfirmedKept, ErasurePurged, UndecidedDropped,
	UnversionedAccepted, FloorForgotten, LostRepaired, FloorUnchecked, DeletionsIgnored,
}

// CopyMutants lists the mutants of shared uploads.
var CopyMutants = []Mutant{HeadUnadmitted, FlightUnnoticed, QuorumAsked, DeadClaimed, ClosingAdmits, BasesUncompared, HeldByKey}

// RegroupMutants lists the mutants of changes of groups.
var RegroupMutants = []Mutant{
	StepUnmerged, StepWhileUnsettled, RefillFromCurrent, HeldByHalf, MergeIgnoresPromises,
	RegroupPromisesLeft, RegroupDoubtsLeft, HistoryTrusted, RegroupWatermarksLeft, RegroupHistoryLeft,
	ForcedListed, LeftoversKept, JoinerUnswept, LeaverSwept, DestroyRegrouping, FreeRegrouping,
}

// CodeMutants lists the mutants of erasure coding.
var CodeMutants = []Mutant{
	ShardsAckedByQuorum, ShrunkUncovered, ShrunkUnverified, GrownByShards, ShardSatisfiesFull, LateShardReplaces, ShardCopiedVerbatim, DecodedUnverified,
	AbandonedUnproven, AbandonedDropped, MovedShardTrusted, MovedWithStubs, LeftUnexpanded, ReformUnsealed, StageWithStubs,
}

// WideMutants lists the mutants of wide codes.
var WideMutants = []Mutant{WideAckedByFewerCopies, WideAckedByMinority, FullsRuledOutByQuorum, ShrunkBesideFewerCopies, ShrunkOutOfOrder, MissingTakenAsUnwritten}

// RefillMutants lists the mutants of refills.
var RefillMutants = []Mutant{DoubtOutvoted}

// ForwardMutants lists the mutants of forwarding.
var ForwardMutants = []Mutant{ForwarderAcks, CopyLossIsRefusal, LostUploadUnsent}

// inCore maps each mutant that changes a state machine of internal/core to the rules that it
// switches off. These mutants need the build tag "mutants". The other mutants change only
// the simulator's own nodes and clients.
var inCore = map[Mutant][]mutant.Name{
	AppendsUnnamed:      {mutant.AppendsUnnamed},
	BlindByBallot:       {mutant.BlindByBallot},
	DoubtOutvoted:       {mutant.DoubtOutvoted},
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
	LostUploadUnsent:    {mutant.LostUploadUnsent},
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

	DeleteUnsettled:     {mutant.DeleteUnsettled},
	ErasurePurged:       {mutant.ErasurePurged},
	FloorForgotten:      {mutant.FloorForgotten, mutant.LateKeepAccepted, mutant.LateTagAccepted, mutant.LateHistoryAccepted}, // versionset.AdmitLate refuses most of the same facts
	FloorUnchecked:      {mutant.FloorUnchecked},
	DeletionsIgnored:    {mutant.DeletionsIgnored},
	LostRepaired:        {mutant.LostRepaired},
	UnconfirmedKept:     {mutant.UnconfirmedKept},
	UndecidedDropped:    {mutant.UndecidedDropped},
	UnversionedAccepted: {mutant.UnversionedAccepted},
	VersionsUndelivered: {mutant.VersionsUndelivered},

	RangeWithoutQuorum: {mutant.RangeWithoutQuorum},
	OmissionByQuorum:   {mutant.OmissionByQuorum},
	MinorityListed:     {mutant.MinorityListed},

	GuessBelowNewest: {mutant.GuessBelowNewest},

	HeadUnadmitted:  {mutant.HeadUnadmitted},
	FlightUnnoticed: {mutant.FlightUnnoticed},
	QuorumAsked:     {mutant.QuorumAsked},
	DeadClaimed:     {mutant.DeadClaimed},
	ClosingAdmits:   {mutant.ClosingAdmits},
	HeldByKey:       {mutant.HeldByKey},
	BasesUncompared: {mutant.BasesUncompared},

	ShardsAckedByQuorum: {mutant.ShardsAckedByQuorum},
	ShrunkUncovered:     {mutant.ShrunkUncovered},
	ShrunkUnverified:    {mutant.ShrunkUnverified},
	GrownByShards:       {mutant.GrownByShards},
	ShardSatisfiesFull:  {mutant.ShardSatisfiesFull},
	LateShardReplaces:   {mutant.LateShardReplaces},
	ShardCopiedVerbatim: {mutant.ShardCopiedVerbatim},
	DecodedUnverified:   {mutant.DecodedUnverified},
	AbandonedUnproven:   {mutant.AbandonedUnproven},
	AbandonedDropped:    {mutant.AbandonedDropped},
	MovedShardTrusted:   {mutant.MovedShardTrusted},
	MovedWithStubs:      {mutant.MovedWithStubs},
	LeftUnexpanded:      {mutant.LeftUnexpanded},

	WideAckedByFewerCopies:  {mutant.WideAckedByFewerCopies},
	WideAckedByMinority:     {mutant.WideAckedByMinority},
	FullsRuledOutByQuorum:   {mutant.FullsRuledOutByQuorum},
	ShrunkBesideFewerCopies: {mutant.ShrunkBesideFewerCopies},
	ShrunkOutOfOrder:        {mutant.ShrunkOutOfOrder},
	MissingTakenAsUnwritten: {mutant.MissingTakenAsUnwritten},

	RecodedOneByOne:          {mutant.RecodedOneByOne},
	RecodedWithFewerCopies:   {mutant.RecodedWithFewerCopies},
	RecodedOutOfStep:         {mutant.RecodedOutOfStep},
	RecodedAcrossEpochs:      {mutant.RecodedAcrossEpochs},
	RecodedCopiesShrunkEarly: {mutant.RecodedCopiesShrunkEarly},
	RecodingEndsEarly:        {mutant.RecodingEndsEarly},
	RebuiltInNewCode:         {mutant.RebuiltInNewCode},
	WriteMixesCodes:          {mutant.WriteMixesCodes},
	OldCodeForgotten:         {mutant.OldCodeForgotten},
	StubTakenAsGap:           {mutant.StubTakenAsGap},
	TornCensusTrusted:        {mutant.TornCensusTrusted},
	MergedAsMissing:          {mutant.MergedAsMissing},

	// With these two mutants, the state that a read resolves does not match the replicas' logs, so the verification of
	// the listed records must be off too.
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
