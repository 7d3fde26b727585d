package mutant

// These mutants are caught by the tests that package test/mutants lists.
const (
	// YoungHistory: history is dropped as soon as a newer base has replaced it.
	YoungHistory Name = "young-history"
	// BaseBeforeOlder: a base is dropped while an older record of its object is left.
	BaseBeforeOlder Name = "base-before-older"
	// VoidForgotten: a record that takes a version away is dropped like any other.
	VoidForgotten Name = "void-forgotten"
	// VoidsUndelivered: the delivery of a hint compares the current content alone.
	VoidsUndelivered Name = "voids-undelivered"
	// NewestMissed: of two records that a group has missed only the one that was missed first is delivered.
	NewestMissed Name = "newest-missed"
	// VoidByClock: what takes the place of a void version gets its version by the clock.
	VoidByClock Name = "void-by-clock"
	// NamelessReplicas: an error of too few replicas does not say which failed, and how.
	NamelessReplicas Name = "nameless-replicas"
	// ProtocolAsUnreachable: a client that every node refuses for its version calls them
	// unreachable.
	ProtocolAsUnreachable Name = "protocol-as-unreachable"
	// AnyRouteIncarnation: an entry of the route table may have any incarnation.
	AnyRouteIncarnation Name = "any-route-incarnation"
	// AnyRouteCounter: an entry of the route table may have any counter.
	AnyRouteCounter Name = "any-route-counter"
	// RaisePastBound: a node raises its own entry beyond what others accept.
	RaisePastBound Name = "raise-past-bound"
	// AnyStoredIncarnation: a far-future incarnation of an earlier start counts for ever.
	AnyStoredIncarnation Name = "any-stored-incarnation"
	// PrincipalShare: one principal may hold all of a limit of the process.
	PrincipalShare Name = "principal-share"
	// MembersReserve: clients may hold the quarter that is kept for members.
	MembersReserve Name = "members-reserve"
	// WriterStats: a read asks for votes as a write does, so that the right to write
	// is enough to find out that an object is there.
	WriterStats Name = "writer-stats"
	// BroughtUnasked: a reader that had the write-back done by a voter answers
	// without asking for votes again.
	BroughtUnasked Name = "brought-unasked"
	// LogsComparedWhole: a hint for one append has all appends of the object compared.
	LogsComparedWhole Name = "logs-compared-whole"
	// NeverOverdrawn: clients may cause work at any rate, by questions about routes or by hints.
	NeverOverdrawn Name = "never-overdrawn"
	// SeenBelieved: what a sender claims to have seen is evidence.
	SeenBelieved Name = "seen-believed"
	// RepairUnchecked: the time of a repair is not checked.
	RepairUnchecked Name = "repair-unchecked"
	// ChunkTimeUnchecked: the time of a chunk is not checked.
	ChunkTimeUnchecked Name = "chunk-time-unchecked"
	// GhostsStay: a backend that has merged keeps what was removed and destroyed everywhere.
	GhostsStay Name = "ghosts-stay"
	// EmptyVotes: a directory that was emptied, or put back from an older copy, votes.
	EmptyVotes Name = "empty-votes"
	// SilenceIsNo: an owner that could not be asked counts as one without evidence.
	SilenceIsNo Name = "silence-is-no"
	// ArrivingIsLate: a group whose answer arrives counts as late.
	ArrivingIsLate Name = "arriving-is-late"
	// NewestMovesOnly: a leg whose older attempt moves is taken for stalled.
	NewestMovesOnly Name = "newest-moves-only"
	// QueueIsSilence: a body that waits for its turn on a channel that moves is
	// taken for stalled.
	QueueIsSilence Name = "queue-is-silence"
	// ResendsFeed: a read that is sent again leaves its earlier copies at work.
	ResendsFeed Name = "resends-feed"
	// StallIsFixed: the stall time of a leg does not grow with its stalls.
	StallIsFixed Name = "stall-is-fixed"
	// WorkIsSilence: an answer that a change is being stored costs a resend.
	WorkIsSilence Name = "work-is-silence"
	// EndlessWork: a replica that says without end that it is storing a change
	// keeps its leg until the deadline.
	EndlessWork Name = "endless-work"
	// NoSendWindow: all long payloads are sent at once, however many the peer has not answered.
	NoSendWindow Name = "no-send-window"
	// EndlessLinger: a replica that never answers keeps the leg of a write until
	// its deadline although the caller was answered, and gets its hint only then.
	EndlessLinger Name = "endless-linger"
	// SlowIsMissed: a replica that is still receiving a body is given up soon after
	// the caller was answered, and gets the body again by its hint.
	SlowIsMissed Name = "slow-is-missed"
	// HealthByPeer: while one path to a peer is healthy, all count as healthy.
	HealthByPeer Name = "health-by-peer"
	// HastyReturn: a class returns to its table with the first answer to a ping.
	HastyReturn Name = "hasty-return"
	// FirstTable: a channel stays in the table in which it was dialled.
	FirstTable Name = "first-table"
	// FailoverForgets: a refusal of a request that was sent again, by another channel or
	// table, is taken for both copies.
	FailoverForgets Name = "failover-forgets"
	// EqualShares: tables that a class uses together get equal shares, whatever they carry.
	EqualShares Name = "equal-shares"
	// BadTableShares: a table that has failed gets its share.
	BadTableShares Name = "bad-table-shares"
	// LastRemote: a client prefers the table of the remote that answers last.
	LastRemote Name = "last-remote"
	// RestlessRelays: a relay that refused a request is used again at once.
	RestlessRelays Name = "restless-relays"
	// ManyProbes: when the rest of a relay ends, all that wait try it.
	ManyProbes Name = "many-probes"
	// LongChoice: that all relays rest is believed beyond the end of a rest.
	LongChoice Name = "long-choice"
	// TombstonesInDigest: a lone tombstone counts in the sums of anti-entropy.
	TombstonesInDigest Name = "tombstones-in-digest"
	// HistoryInDigest: what a newer base has made history stays in the sums.
	HistoryInDigest Name = "history-in-digest"
	// PagesUnbounded: merged pages do not end where the shortest one ends.
	PagesUnbounded Name = "pages-unbounded"
	// WitnessUnread: a common prefix is shown for a witness on which the groups do
	// not agree.
	WitnessUnread Name = "witness-unread"
	// WitnessOnly: a common prefix is not searched when its witnesses are removed.
	WitnessOnly Name = "witness-only"
	// TagUnchecked: a tag is shown although it is of other content than the vote counts.
	TagUnchecked Name = "tag-unchecked"
	// ScrubsFreely: a scrub reads as fast as the disk does.
	ScrubsFreely Name = "scrubs-freely"
	// ScrubsPatiently: each step of a scrub waits a second for the end of regular work.
	ScrubsPatiently Name = "scrubs-patiently"
)
