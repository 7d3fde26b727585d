package mutant

// These mutants are caught by the simulator.
const (
	// OneRound makes a write take its version from the clock without querying replicas.
	OneRound Name = "one-round"
	// NoWriteBack lets a read return although replica states differ.
	NoWriteBack Name = "no-write-back"
	// NewestOnly compares replica states by their newest version only.
	NewestOnly Name = "newest-only"
	// KeepVotes makes a phase keep its responses when the layout changes.
	KeepVotes Name = "keep-votes"
	// HintVotes counts a hint for a group as that group's acknowledgement.
	HintVotes Name = "hint-votes"
	// UnsettledWatermarks makes a read trust a replica state that may be older than another
	// replica's watermark.
	UnsettledWatermarks Name = "unsettled-watermarks"
	// ReadsUnconfirmed lets a read return although a replica refused the write-back because of a
	// Paxos promise.
	ReadsUnconfirmed Name = "reads-unconfirmed"
	// InheritedCounts counts a replica toward a quorum although the old owners of its range disagreed on the records
	// that the replica took over.
	InheritedCounts Name = "inherited-counts"
	// DoubtOutvoted ends a reader's repair without a confirmation if enough replicas in all groups are sure of the content.
	DoubtOutvoted Name = "doubt-outvoted"
	// DisputesIgnored makes a repair's confirmation store nothing if the confirmation's own quorum agrees.
	DisputesIgnored Name = "disputes-ignored"
	// StrictUnseen makes a plain change skip the check whether the object accepts only
	// compare-and-set.
	StrictUnseen Name = "strict-unseen"
	// HeldByFewer concludes that every quorum has seen a record when one replica too few holds the record.
	HeldByFewer Name = "held-by-fewer"
	// JudgedAfresh retries a change that another ballot has preempted, as if it had never been sent.
	JudgedAfresh Name = "judged-afresh"
	// NoUnconfirmed returns a result based on content on which the replicas disagree.
	NoUnconfirmed Name = "no-unconfirmed"
	// OwnUnderWay reports a change as refused although one of the change's records may still take effect.
	OwnUnderWay Name = "own-under-way"
	// AppendsUnnamed omits the list of appends from confirmed content.
	AppendsUnnamed Name = "appends-unnamed"
	// NewestIsState compares content by its newest transaction only.
	NewestIsState Name = "newest-is-state"
	// BlindByBallot orders two puts by the ballots that confirmed them.
	BlindByBallot Name = "blind-by-ballot"
	// FenceOfOne compares a fencing token with the tokens of only one replica.
	FenceOfOne Name = "fence-of-one"
	// RemovesUnfence makes a remove discard the fencing tokens.
	RemovesUnfence Name = "removes-unfence"
	// FollowsPlain skips the prepare phase for an object that also accepts plain changes.
	FollowsPlain Name = "follows-plain"
	// RefusedLate refuses a change because of the result of an earlier change. The earlier change began before the
	// refused change was requested, so that result may be outdated.
	RefusedLate Name = "refused-late"
	// PromiseForgotten forgets a Paxos promise that is evicted from the table.
	PromiseForgotten Name = "promise-forgotten"
	// OnePhase skips the prepare phase, so that replicas compare only when a record arrives.
	OnePhase Name = "one-phase"
	// LoseWaiting makes a failed dial drop the requests that wait for it.
	LoseWaiting Name = "lose-waiting"
	// MoveFixed resends a request that must not be sent twice.
	MoveFixed Name = "move-fixed"
	// MoveForEver lets a request move between channels without limit.
	MoveForEver Name = "move-for-ever"
	// KeepBoth lets two channels share a slot.
	KeepBoth Name = "keep-both"
	// KeepStale resets nothing when the peer has a new incarnation.
	KeepStale Name = "keep-stale"
	// FailAtOnce fails the requests of a lost channel instead of moving them.
	FailAtOnce Name = "fail-at-once"
	// NoRedial never redials a peer that is down.
	NoRedial Name = "no-redial"
	// UnverifiedListing makes a read accept a listing that differs from the resolved records.
	UnverifiedListing Name = "unverified-listing"
	// ForgetAttempts lets only the last attempt of a write decide whether it may have been applied.
	ForgetAttempts Name = "forget-attempts"
	// LostUploadUnsent assumes that no copy was applied if the forwarder's own request is lost.
	LostUploadUnsent Name = "lost-upload-unsent"
	// ShortSeal makes a range transfer merge the records of one fewer old owner than it needs.
	ShortSeal Name = "short-seal"
)
