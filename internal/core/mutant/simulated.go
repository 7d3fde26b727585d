package mutant

// These mutants are caught by the simulator.
const (
	// OneRound: a write takes its version from the clock, without asking.
	OneRound Name = "one-round"
	// NoWriteBack: a read answers although votes differ.
	NoWriteBack Name = "no-write-back"
	// NewestOnly: votes are compared by their newest version alone.
	NewestOnly Name = "newest-only"
	// KeepVotes: a phase keeps its votes when the layout changes.
	KeepVotes Name = "keep-votes"
	// HintVotes: a hint for a group counts as its acknowledgement.
	HintVotes Name = "hint-votes"
	// UnsettledWatermarks: a read believes votes that may be older than another one's watermark.
	UnsettledWatermarks Name = "unsettled-watermarks"
	// ReadsUnconfirmed: a read answers although a replica refuses the write-back for a promise.
	ReadsUnconfirmed Name = "reads-unconfirmed"
	// InheritedCounts: a vote counts although the replica took over what old owners did not agree on.
	InheritedCounts Name = "inherited-counts"
	// StrictUnseen: a plain change does not look whether the object is changed by compare-and-set alone.
	StrictUnseen Name = "strict-unseen"
	// HeldByFewer: a repair says of too few owners that every quorum has counted the record.
	HeldByFewer Name = "held-by-fewer"
	// JudgedAfresh: a change that was outbid is forgotten, and made again.
	JudgedAfresh Name = "judged-afresh"
	// NoUnconfirmed: what the replicas do not agree on is answered.
	NoUnconfirmed Name = "no-unconfirmed"
	// OwnUnderWay: a "no" does not look whether an own record is still under way.
	OwnUnderWay Name = "own-under-way"
	// AppendsUnnamed: content that is confirmed does not list its appends.
	AppendsUnnamed Name = "appends-unnamed"
	// NewestIsState: content is the same if its newest transaction is.
	NewestIsState Name = "newest-is-state"
	// BlindByBallot: which of two puts is newer is said by the ballots that confirmed them.
	BlindByBallot Name = "blind-by-ballot"
	// FenceOfOne: a fencing token is compared with those that one replica knows.
	FenceOfOne Name = "fence-of-one"
	// RemovesUnfence: a remove forgets the tokens.
	RemovesUnfence Name = "removes-unfence"
	// FollowsPlain: an object that takes plain changes, too, is changed again without new promises.
	FollowsPlain Name = "follows-plain"
	// RefusedLate: a change is refused by one that had begun before it was asked for.
	RefusedLate Name = "refused-late"
	// PromiseForgotten: a promise that leaves the table leaves no trace.
	PromiseForgotten Name = "promise-forgotten"
	// OnePhase: nothing is promised: replicas compare when a record arrives.
	OnePhase Name = "one-phase"
	// LoseWaiting: a failed dial forgets the requests that wait for it.
	LoseWaiting Name = "lose-waiting"
	// MoveFixed: a fixed request is sent twice.
	MoveFixed Name = "move-fixed"
	// MoveForEver: the moves of a request are not limited.
	MoveForEver Name = "move-for-ever"
	// KeepBoth: two channels may have one slot.
	KeepBoth Name = "keep-both"
	// KeepStale: a new incarnation of the peer resets nothing.
	KeepStale Name = "keep-stale"
	// FailAtOnce: a lost channel fails its requests.
	FailAtOnce Name = "fail-at-once"
	// NoRedial: a peer that is down is not dialled.
	NoRedial Name = "no-redial"
	// UnverifiedListing: a read accepts a listing that differs from the resolved records.
	UnverifiedListing Name = "unverified-listing"
	// ForgetAttempts: only the last attempt of a write decides whether it may have been applied.
	ForgetAttempts Name = "forget-attempts"
	// ShortSeal: a backend merges the records of one old owner fewer than it must.
	ShortSeal Name = "short-seal"
)
