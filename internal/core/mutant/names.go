package mutant

// The rules that can be switched off, by what is wrong without them.
const (
	// ClientAsMember: the certificate of a client is good for a member.
	ClientAsMember Name = "client-as-member"
	// ExpiredCertificate: a certificate is believed for ever after its end.
	ExpiredCertificate Name = "expired-certificate"
	// ForeignAuthority: a certificate of any authority is believed.
	ForeignAuthority Name = "foreign-authority"
	// ReadableKey: a secret that everybody on the machine can read is used.
	ReadableKey Name = "readable-key"
	// RemovedKey: a cluster key that was taken out of the file is believed.
	RemovedKey Name = "removed-key"
	// SecondKey: only the first key of the file is believed.
	SecondKey Name = "second-key"
	// StaleDenyList: a deny list is read once, when the process starts.
	StaleDenyList Name = "stale-deny-list"
	// DeniedStays: a channel that is open stays open when its certificate is denied.
	DeniedStays Name = "denied-stays"
	// RenewWidens: a renewed certificate has more rights than the one before.
	RenewWidens Name = "renew-widens"
	// RenewRenames: a client takes a certificate of another name for its own.
	RenewRenames Name = "renew-renames"
	// RenewByAnybody: a node without an issuing key can have a client believe
	// another authority.
	RenewByAnybody Name = "renew-by-anybody"
	// RenewDenied: a certificate that is denied is renewed while its channel is open.
	RenewDenied Name = "renew-denied"
	// PlainHello: a node with a key lets a peer in that speaks no TLS.
	PlainHello Name = "plain-hello"

	// VoidsUndelivered: the delivery of a hint compares the current content alone.
	VoidsUndelivered Name = "voids-undelivered"
	// NewestMissed: of two records that a group has missed only the one that was missed first is delivered.
	NewestMissed Name = "newest-missed"
	// VoidUnread: a read by version does not look whether a void covers it.
	VoidUnread Name = "void-unread"
	// VoidByClock: what takes the place of a void version gets its version by the clock.
	VoidByClock Name = "void-by-clock"

	// NamelessReplicas: an error of too few replicas does not say which failed, and how.
	NamelessReplicas Name = "nameless-replicas"
	// WritesOnFullIndex: records are taken while the index waits for space.
	WritesOnFullIndex Name = "writes-on-full-index"
	// TailUnsynced: a backend opened on a full disk shows the end of its log
	// before that has been synced once more.
	TailUnsynced Name = "tail-unsynced"
	// ChildGoesOn: what is cut off from a full disk is not cut off in all its parts.
	ChildGoesOn Name = "child-goes-on"
	// SegmentReplaced: a new segment takes the name of one that exists.
	SegmentReplaced Name = "segment-replaced"
	// StrandedGroups: records behind a group that waits for space are not answered.
	StrandedGroups Name = "stranded-groups"
	// LateRefusal: a group that failed hears so after those before it are indexed.
	LateRefusal Name = "late-refusal"
	// HastyFull: a commit is refused although the index takes it at once.
	HastyFull Name = "hasty-full"
	// VisibleRefused: who repeats a record hears an answer from before it was visible.
	VisibleRefused Name = "visible-refused"
	// TagAboveAppends: a listing shows the hash of a base that has appends above it.
	TagAboveAppends Name = "tag-above-appends"
	// NameKept: an object stays in the listing when its last record is gone.
	NameKept Name = "name-kept"
	// SpillWithoutCursor: rows in memory reach the disk without the cursor of their commit.
	SpillWithoutCursor Name = "spill-without-cursor"
	// ScanMissesFrozen: a scan of the index misses the rows that are being written out.
	ScanMissesFrozen Name = "scan-misses-frozen"
	// TableReusedEarly: the memory of a table of the index is used again while a scan reads it.
	TableReusedEarly Name = "table-reused-early"
	// FilterMissesCommits: the filter of ids does not hear of new objects.
	FilterMissesCommits Name = "filter-misses-commits"
	// SpareUnread: what a node wrote in place of its identity, on a full disk,
	// does not count at its next start.
	SpareUnread Name = "spare-unread"
	// MemoryKept: a node keeps the memory of a load that has ended.
	MemoryKept Name = "memory-kept"

	// StuckCommand: a command that is stuck when a signal comes is waited for.
	StuckCommand Name = "stuck-command"
	// EndlessInput: --timeout does not bound how long input may take.
	EndlessInput Name = "endless-input"
	// CopyPipe: a copy opens named pipes and devices, and waits for them.
	CopyPipe Name = "copy-pipe"
	// OpenMetrics: metrics are served without the token that is set.
	OpenMetrics Name = "open-metrics"
	// ExposedMetrics: metrics beyond loopback need no token.
	ExposedMetrics Name = "exposed-metrics"
	// LooseIndex: other users may read and write which clusters the commands know.
	LooseIndex Name = "loose-index"
	// RawTerminal: text of other machines reaches the terminal as it is.
	RawTerminal Name = "raw-terminal"
	// ZeroVersion: get --version 000…0 gives the newest version.
	ZeroVersion Name = "zero-version"
	// NothingCopied: a copy from a prefix without keys succeeds.
	NothingCopied Name = "nothing-copied"
	// AnyGroup: a node starts although its configuration and its layout name
	// different groups for a backend.
	AnyGroup Name = "any-group"
	// AnyProtocol: a peer that speaks no common protocol version is let in.
	AnyProtocol Name = "any-protocol"
	// EarlyProtocol: a peer whose hello has the first form is let in.
	EarlyProtocol Name = "early-protocol"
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
	// HelloAnyIncarnation: a peer may claim any incarnation in the handshake.
	HelloAnyIncarnation Name = "hello-any-incarnation"
	// UnprovenForEver: an incarnation that nothing proved locks older ones out for ever.
	UnprovenForEver Name = "unproven-for-ever"
	// BeaconAnyIncarnation: a beacon may tell any incarnation.
	BeaconAnyIncarnation Name = "beacon-any-incarnation"
	// RelayUnsentUnknown: a relay answers unreachable in place of no route for a request
	// that no channel accepted.
	RelayUnsentUnknown Name = "relay-unsent-unknown"
	// UnprovenInAnyOrder: connections are not entered among the unauthenticated
	// peers in the order in which they came.
	UnprovenInAnyOrder Name = "unproven-in-any-order"
	// UnsentMayApply: a change that no channel accepted counts as one that may
	// have been applied.
	UnsentMayApply Name = "unsent-may-apply"

	// PrincipalShare: one principal may hold all of a limit of the process.
	PrincipalShare Name = "principal-share"

	// MembersReserve: clients may hold the quarter that is kept for members.
	MembersReserve Name = "members-reserve"

	// ConnectionShare: one principal may hold all connections of a node.
	ConnectionShare Name = "connection-share"

	// WatchShare: one principal may hold all watches of a node.
	WatchShare Name = "watch-share"

	// AnnouncedBytes: a request counts for all that it announces, before it arrives.
	AnnouncedBytes Name = "announced-bytes"

	// ReplyBudget: a peer that reads no replies may have as many as it asks for.
	ReplyBudget Name = "reply-budget"

	// WholeFetch: the payload of a fetch is in memory until it is sent.
	WholeFetch Name = "whole-fetch"

	// StalledBody: a request whose body does not arrive is kept for ever.
	StalledBody Name = "stalled-body"

	// JunkBeacons: multicast packets made without the key use up the time that there
	// is for those made with it.
	JunkBeacons Name = "junk-beacons"

	// RelayShare: one principal may have all the requests relayed that a node relays.
	RelayShare Name = "relay-share"

	// ReadShare: one principal may hold all reads and questions that a node serves
	// at a time.
	ReadShare Name = "read-share"

	// ReaderStores: a right to write is not needed to store a record.
	ReaderStores Name = "reader-stores"
	// WriterReads: a right to write is enough to fetch content.
	WriterReads Name = "writer-reads"
	// AnyBucket: a right on one bucket is a right on each.
	AnyBucket Name = "any-bucket"
	// OpenReserved: a right on all buckets is one on reserved buckets, too.
	OpenReserved Name = "open-reserved"
	// ForgedScope: the bucket that a request names need not be that of its id.
	ForgedScope Name = "forged-scope"
	// AnyRelay: a client may name another principal as the asker.
	AnyRelay Name = "any-relay"
	// RelayPays: a relayed request counts as one of the relay.
	RelayPays Name = "relay-pays"
	// RelayRights: a relayed request has the rights of a member.
	RelayRights Name = "relay-rights"
	// WriterStats: a read asks for votes as a write does, so that the right to write
	// is enough to find out that an object is there.
	WriterStats Name = "writer-stats"
	// WriterSums: the sum of a vote, which confirms a guess of the content, is told
	// to a client that may only write.
	WriterSums Name = "writer-sums"
	// EmptyInline: a query that asks for no content gets the metadata of an object
	// whose content is empty.
	EmptyInline Name = "empty-inline"
	// StrayRecords: a record is stored in a group in which its bucket does not live.
	StrayRecords Name = "stray-records"
	// StrayHints: a hint may be for a group in which the object's bucket does not live.
	StrayHints Name = "stray-hints"
	// BroughtUnasked: a reader that had the write-back done by a voter answers
	// without asking for votes again.
	BroughtUnasked Name = "brought-unasked"
	// BringShare: one principal may have all write-backs done that a node does for
	// readers at a time.
	BringShare Name = "bring-share"
	// HintShare: one principal may fill the hints of a backend.
	HintShare Name = "hint-share"
	// HintsUnpaced: the hints of one principal have histories compared as fast as nodes can.
	HintsUnpaced Name = "hints-unpaced"
	// ShortHintsWait: all hints of a principal over its budget wait, also those that cost nothing.
	ShortHintsWait Name = "short-hints-wait"
	// MissedRecordsCost: a principal is charged for the delivery of records that a group did lack.
	MissedRecordsCost Name = "missed-records-cost"
	// LogsComparedWhole: a hint for one append has all appends of the object compared.
	LogsComparedWhole Name = "logs-compared-whole"
	// BlindReserved: who names no bucket sees the objects of reserved ones.
	BlindReserved Name = "blind-reserved"
	// NeverOverdrawn: clients may cause work at any rate, by questions about routes or by hints.
	NeverOverdrawn Name = "never-overdrawn"
	// ClientRoutes: routes that a transport client tells are taken.
	ClientRoutes Name = "client-routes"
	// ClientEpochs: an epoch that a transport client tells has the layout fetched.
	ClientEpochs Name = "client-epochs"
	// RequestEpochs: each request that names a newer epoch causes a round of questions.
	RequestEpochs Name = "request-epochs"

	// UnprovedUnbounded: a client without an identity moves a key as far ahead
	// of the clocks as there is evidence for.
	UnprovedUnbounded Name = "unproved-unbounded"
	// SeenBelieved: what a sender claims to have seen is evidence.
	SeenBelieved Name = "seen-believed"
	// RepairUnchecked: the time of a repair is not checked.
	RepairUnchecked Name = "repair-unchecked"
	// ChunkTimeUnchecked: the time of a chunk is not checked.
	ChunkTimeUnchecked Name = "chunk-time-unchecked"
	// ChunksByOwnClock: an uploader's clock alone makes the version of its chunks.
	ChunksByOwnClock Name = "chunks-by-own-clock"
	// OwnersNotAsked: a time that this replica has no evidence for is refused
	// without asking the object's other owners.
	OwnersNotAsked Name = "owners-not-asked"
	// WrongClockVotes: a node goes on to vote although its clock differs from most.
	WrongClockVotes Name = "wrong-clock-votes"
	// StoppedNodeVotes: a node that knows its clock to be wrong votes all the same.
	StoppedNodeVotes Name = "stopped-node-votes"
	// MergingVotes: a backend votes before it has all that it takes over.
	MergingVotes Name = "merging-votes"
	// MergingLists: a backend lists its objects before it has all that it takes over.
	MergingLists Name = "merging-lists"
	// MergingGives: a backend that takes over from others counts as one that has all.
	MergingGives Name = "merging-gives"
	// WaitingGives: so does a new directory that may have replaced a fuller one.
	WaitingGives Name = "waiting-gives"
	// UploadsRevived: chunks are freed, and an object may name them later.
	UploadsRevived Name = "uploads-revived"
	// ForgottenReturns: what a backend has forgotten returns from its log.
	ForgottenReturns Name = "forgotten-returns"
	// GhostsStay: a backend that has merged keeps what was removed and destroyed everywhere.
	GhostsStay Name = "ghosts-stay"
	// ProgressAhead: a backend believes a note of what it has taken over that is ahead of its log.
	ProgressAhead Name = "progress-ahead"
	// BranchesUnseen: a node takes any layout of a higher epoch for one that was made from its own.
	BranchesUnseen Name = "branches-unseen"
	// DestroyedByQuorum: a tombstone is destroyed although not all groups have it.
	DestroyedByQuorum Name = "destroyed-by-quorum"
	// WatermarksLeftBehind: a backend takes a range over without the watermark.
	WatermarksLeftBehind Name = "watermarks-left-behind"
	// EmptyVotes: a directory that was emptied, or put back from an older copy, votes.
	EmptyVotes Name = "empty-votes"
	// UnboundedOffset: the round trip of a ping is not taken for uncertainty of
	// the clock that it brought.
	UnboundedOffset Name = "unbounded-offset"
	// InquiryShare: one client may hold all searches for evidence.
	InquiryShare Name = "inquiry-share"
	// SilenceIsNo: an owner that could not be asked counts as one without evidence.
	SilenceIsNo Name = "silence-is-no"
	// UnsignedRoutes: under TLS a route without a signature is taken.
	UnsignedRoutes Name = "unsigned-routes"
	// ForgedRoutes: under TLS a route with any signature is taken.
	ForgedRoutes Name = "forged-routes"
	// RoutesOfOthers: under TLS a route that another node has signed is taken.
	RoutesOfOthers Name = "routes-of-others"
	// AllBadProofs: a message of nothing but bad proofs has all of them verified.
	AllBadProofs Name = "all-bad-proofs"
	// ArrivingIsLate: a group whose answer arrives counts as late.
	ArrivingIsLate Name = "arriving-is-late"
	// NewestMovesOnly: a leg whose older attempt moves is taken for stalled.
	NewestMovesOnly Name = "newest-moves-only"
	// StalledChannel: a request that is sent again may take the channel on which it
	// stalled.
	StalledChannel Name = "stalled-channel"
	// QueueIsSilence: a body that waits for its turn on a channel that moves is
	// taken for stalled.
	QueueIsSilence Name = "queue-is-silence"
	// ReadsUnwanted: a node serves a read that is not wanted any more.
	ReadsUnwanted Name = "reads-unwanted"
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
	// HintsAtClose: a process that closes does not wait for the hints of its writes.
	HintsAtClose Name = "hints-at-close"
	// LateDoubts: a search for evidence that comes after the node has ended those
	// that waited is queued.
	LateDoubts Name = "late-doubts"

	// SilentRotation: a client does not hear from a watch that nodes believe other
	// authorities.
	SilentRotation Name = "silent-rotation"
	// SlowHandshake: a handshake that began before a key was removed is not judged
	// by what is believed at its end.
	SlowHandshake Name = "slow-handshake"
	// LongChains: as many certificates as fit are verified for a peer that is not
	// known yet.
	LongChains Name = "long-chains"
	// VanishedDenyList: a deny list that is gone denies nothing.
	VanishedDenyList Name = "vanished-deny-list"
	// ReadOnce: a file that could not be read is not tried again until it changes.
	ReadOnce Name = "read-once"
	// DeniedAsker: a denied client is served when another member asks for it.
	DeniedAsker Name = "denied-asker"
	// ProvenByRemovedKey: an incarnation that a removed key has proved counts on.
	ProvenByRemovedKey Name = "proven-by-removed-key"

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
	// AbsentListens: a listener stays open when its interface has gone.
	AbsentListens Name = "absent-listens"
	// LastRemote: a client prefers the table of the remote that answers last.
	LastRemote Name = "last-remote"
	// RestlessRelays: a relay that refused a request is used again at once.
	RestlessRelays Name = "restless-relays"
	// ManyProbes: when the rest of a relay ends, all that wait try it.
	ManyProbes Name = "many-probes"
	// LongChoice: that all relays rest is believed beyond the end of a rest.
	LongChoice Name = "long-choice"
	// BatchesOvertake: a commit batch enters the index before the one before it has
	// come back from there.
	BatchesOvertake Name = "batches-overtake"
	// IDsUnchecked: the store does not check the id of a record that was not checked before.
	IDsUnchecked Name = "ids-unchecked"
	// LateRecordWaits: a record that is queued when the index waits for space, and
	// all others have been refused, is not.
	LateRecordWaits Name = "late-record-waits"

	// OldKeepersDecide: a keeper goes on with the log of a lineage that a recovery has ended.
	OldKeepersDecide Name = "old-keepers-decide"
	// RecoveryForgets: a node that knows more than the recovery of the keepers did goes on
	// with the recovered layout.
	RecoveryForgets Name = "recovery-forgets"

	// TombstonesInDigest: a lone tombstone counts in the sums of anti-entropy.
	TombstonesInDigest Name = "tombstones-in-digest"
	// HistoryInDigest: what a newer base has made history stays in the sums.
	HistoryInDigest Name = "history-in-digest"

	// BucketUnsealed: a bucket gets other groups while requests of older layouts still
	// find the former ones.
	BucketUnsealed Name = "bucket-unsealed"
	// BucketOverObjects: a bucket gets other groups although the former ones have objects.
	BucketOverObjects Name = "bucket-over-objects"
	// ForeignUpload: an object may name an upload whose chunks are on former groups of its bucket.
	ForeignUpload Name = "foreign-upload"
	// OneReplicaAlways: reads of an object that ask one replica always ask the same one.
	OneReplicaAlways Name = "one-replica-always"
	// SourcesFillChannel: replies that are read from the disk count as if they were in memory.
	SourcesFillChannel Name = "sources-fill-channel"
	// MonitorSleeps: after a system call that bypasses the scheduler nothing wakes the thread that preempts.
	MonitorSleeps Name = "monitor-sleeps"
)
