package mutant

// These mutants are caught by the tests that package test/mutants lists.
const (
	// YoungHistory drops history as soon as a newer base replaces it.
	YoungHistory Name = "young-history"
	// BaseBeforeOlder drops a base while an older record of its object remains.
	BaseBeforeOlder Name = "base-before-older"
	// VoidForgotten drops a void record like any other record.
	VoidForgotten Name = "void-forgotten"
	// VoidsUndelivered makes hint delivery compare only the current content, so it misses voids.
	VoidsUndelivered Name = "voids-undelivered"
	// NewestMissed delivers only the first of two records that a group missed.
	NewestMissed Name = "newest-missed"
	// VoidByClock uses the clock to pick the version of the record that replaces a voided version.
	VoidByClock Name = "void-by-clock"
	// NamelessReplicas leaves the failed replicas and their errors out of a quorum error.
	NamelessReplicas Name = "nameless-replicas"
	// ProtocolAsUnreachable makes a client report nodes as unreachable when they all reject its
	// protocol version.
	ProtocolAsUnreachable Name = "protocol-as-unreachable"
	// AnyRouteIncarnation accepts any incarnation in a route table entry.
	AnyRouteIncarnation Name = "any-route-incarnation"
	// AnyRouteCounter accepts any counter in a route table entry.
	AnyRouteCounter Name = "any-route-counter"
	// RaisePastBound lets a node raise its own entry beyond the bound that other nodes accept.
	RaisePastBound Name = "raise-past-bound"
	// AnyStoredIncarnation keeps a far-future incarnation from an earlier start forever.
	AnyStoredIncarnation Name = "any-stored-incarnation"
	// PrincipalShare lets one principal use all of a process-wide limit.
	PrincipalShare Name = "principal-share"
	// MembersReserve lets clients use the quarter of a limit that is reserved for members.
	MembersReserve Name = "members-reserve"
	// WriterStats makes a read query replicas as a write does, so that write permission is enough
	// to learn that an object exists.
	WriterStats Name = "writer-stats"
	// BroughtUnasked lets a reader return without querying the replicas again, after the reader has delegated its
	// write-back to a replica.
	BroughtUnasked Name = "brought-unasked"
	// LogsComparedWhole compares all appends of an object to deliver a hint for one append.
	LogsComparedWhole Name = "logs-compared-whole"
	// NeverOverdrawn removes the rate limit on clients' route queries and hints.
	NeverOverdrawn Name = "never-overdrawn"
	// SeenBelieved trusts a far-future timestamp merely because the sender claims to have seen it.
	SeenBelieved Name = "seen-believed"
	// RepairUnchecked skips validating the timestamp of a repair.
	RepairUnchecked Name = "repair-unchecked"
	// ChunkTimeUnchecked skips validating the timestamp of a chunk.
	ChunkTimeUnchecked Name = "chunk-time-unchecked"
	// GhostsStay lets a merged backend keep objects that were removed and destroyed everywhere else.
	GhostsStay Name = "ghosts-stay"
	// EmptyVotes lets a directory that was wiped or restored from an older copy join quorums.
	EmptyVotes Name = "empty-votes"
	// SilenceIsNo treats an unreachable owner as if it had responded that it holds no evidence for
	// a timestamp.
	SilenceIsNo Name = "silence-is-no"
	// ArrivingIsLate treats a group as late while its response is still arriving.
	ArrivingIsLate Name = "arriving-is-late"
	// NewestMovesOnly treats a replica request as stalled although an older attempt is making progress.
	NewestMovesOnly Name = "newest-moves-only"
	// QueueIsSilence treats a body as stalled while it is queued on a channel that is making
	// progress.
	QueueIsSilence Name = "queue-is-silence"
	// ResendsFeed leaves the earlier attempts of a resent read running.
	ResendsFeed Name = "resends-feed"
	// StallIsFixed keeps a replica request's stall timeout from growing after each stall.
	StallIsFixed Name = "stall-is-fixed"
	// WorkIsSilence counts a "still storing" response against the resend limit.
	WorkIsSilence Name = "work-is-silence"
	// EndlessWork lets a replica that keeps responding "still storing" hold its request until the
	// deadline.
	EndlessWork Name = "endless-work"
	// NoSendWindow sends all large payloads at once, however many are still unanswered.
	NoSendWindow Name = "no-send-window"
	// EndlessLinger keeps a write's request to a silent replica open until the deadline, even
	// after the caller has its result. The hint is delayed until then.
	EndlessLinger Name = "endless-linger"
	// SlowIsMissed abandons a replica that is still receiving a body soon after the caller has its
	// result, so that a hint must send the body again.
	SlowIsMissed Name = "slow-is-missed"
	// HealthByPeer treats all paths to a peer as healthy while at least one path is healthy.
	HealthByPeer Name = "health-by-peer"
	// HastyReturn moves a class back to its route table after the first ping response.
	HastyReturn Name = "hasty-return"
	// FirstTable keeps a channel in the route table in which it was dialed.
	FirstTable Name = "first-table"
	// FailoverForgets applies to a request that was resent over another channel or route table. It assumes that one
	// refusal covers both transmissions.
	FailoverForgets Name = "failover-forgets"
	// EqualShares splits a class's traffic equally among its route tables, regardless of their
	// throughput.
	EqualShares Name = "equal-shares"
	// BadTableShares keeps sending a share of traffic to a failed route table.
	BadTableShares Name = "bad-table-shares"
	// LastRemote makes a client prefer the route table of the remote that responds last.
	LastRemote Name = "last-remote"
	// RestlessRelays reuses a relay immediately after it refused a request.
	RestlessRelays Name = "restless-relays"
	// ManyProbes lets all waiting requests probe a relay when its backoff ends.
	ManyProbes Name = "many-probes"
	// LongChoice keeps assuming that all relays are backing off after a backoff has ended.
	LongChoice Name = "long-choice"
	// TombstonesInDigest includes objects that are only a tombstone in anti-entropy digests.
	TombstonesInDigest Name = "tombstones-in-digest"
	// HistoryInDigest keeps records that a newer base superseded in the digests.
	HistoryInDigest Name = "history-in-digest"
	// PagesUnbounded lets merged pages extend past the end of the shortest page.
	PagesUnbounded Name = "pages-unbounded"
	// RepresentativeUnread lists a common prefix although the groups disagree on the key that
	// represents the prefix.
	RepresentativeUnread Name = "representative-unread"
	// RepresentativeOnly skips searching a common prefix after all its representatives turn out
	// to be removed.
	RepresentativeOnly Name = "representative-only"
	// TagUnchecked lists a tag that does not match the content in the replica state.
	TagUnchecked Name = "tag-unchecked"
	// ScrubsFreely removes the rate limit of a scrub.
	ScrubsFreely Name = "scrubs-freely"
	// ScrubsPatiently keeps a scrub at the lowest priority when it is behind its schedule.
	ScrubsPatiently Name = "scrubs-patiently"
	// GuessDuplicateCounts counts the acknowledgement of a replica that already had the guessed version.
	GuessDuplicateCounts Name = "guess-duplicate-counts"
)
