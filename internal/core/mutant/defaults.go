package mutant

// These mutants break the rules of the default redundancy; see defaults.go in package layout. A follower is a bucket
// that shares the layout's default entry for its groups and erasure code.
const (
	// ReferencesStay leaves the reference and lock records of a follower on the default groups (invariant 1).
	ReferencesStay Name = "references-stay"
	// UnlikeJoins makes a bucket a follower although its placement differs from the default's (invariant 2).
	UnlikeJoins Name = "unlike-joins"
	// UnlikeRemoved deletes the entry of a removed bucket whose placement differs from the default's (invariant 2).
	UnlikeRemoved Name = "unlike-removed"
	// FollowerLeavesHalfway lets a follower start its own change while the default is being converted (invariant 3).
	FollowerLeavesHalfway Name = "follower-leaves-halfway"
	// CreationLeftBehind starts a conversion of the default while a bucket is being created (invariant 3).
	CreationLeftBehind Name = "creation-left-behind"
	// RenewalUnpaused serves buckets that have no layout entry while the backends are being searched for such buckets
	// (invariant 4).
	RenewalUnpaused Name = "renewal-unpaused"
	// FollowerRenewed lets the followers that have an entry switch to a new default without a conversion (invariant 4).
	FollowerRenewed Name = "follower-renewed"
	// PinnedWithSince gives an existing bucket a new Since value when the bucket gets its own layout entry (invariant
	// 5).
	PinnedWithSince Name = "pinned-with-since"
	// RemovedEntriesFree does not count the entries of removed buckets against a prefix's quota, so a tenant can fill the layout.
	RemovedEntriesFree Name = "removed-entries-free"
)
