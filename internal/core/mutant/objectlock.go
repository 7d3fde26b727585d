package mutant

// These mutants break rules of object lock; see package objectlock.
const (
	// OneClockTrusted ends a retention by the fastest clock, and starts a default retention by the slowest.
	OneClockTrusted Name = "one-clock-trusted"
	// ComplianceBypassed lets an administrator bypass a compliance retention.
	ComplianceBypassed Name = "compliance-bypassed"
	// ReleaseUnrecorded accepts an erasure without marking the lock record as released.
	ReleaseUnrecorded Name = "release-unrecorded"
	// ReleasedLocked acknowledges a lock on a version that is released.
	ReleasedLocked Name = "released-locked"
	// AdoptedByQuorum locks a version that is older than the bucket's object lock after asking only a quorum.
	AdoptedByQuorum Name = "adopted-by-quorum"
	// RepairTrusted accepts a client's repair that no replica holds.
	RepairTrusted Name = "repair-trusted"
	// HeaderTrusted does not validate the facts in a version header.
	HeaderTrusted Name = "header-trusted"
	// FloorAccepted accepts an erasure that also covers all older versions, and checks only the lock of the version
	// that it names.
	FloorAccepted Name = "floor-accepted"
	// KeepTrusted accepts a Keep fact without looking for its record.
	KeepTrusted Name = "keep-trusted"
	// ContentUnchecked lets a version be stored again with other content.
	ContentUnchecked Name = "content-unchecked"
	// AdmittedUnnoted accepts content for a version that has no fingerprint, and does not record the content's
	// fingerprint in the lock record.
	AdmittedUnnoted Name = "admitted-unnoted"
	// TakenIDAccepted stores a new version although its ID has the lock record of another request.
	TakenIDAccepted Name = "taken-id-accepted"
	// LockedUnkept acknowledges a new version before a quorum has its Keep fact.
	LockedUnkept Name = "locked-unkept"
	// RemovedInForce removes a lock record whose retention or legal hold is in force.
	RemovedInForce Name = "removed-in-force"
	// FirstLockUnconfirmed acknowledges a version's first lock without checking that the version still exists.
	FirstLockUnconfirmed Name = "first-lock-unconfirmed"
	// AnyoneVouches trusts a client that vouches for its own record.
	AnyoneVouches Name = "anyone-vouches"
	// VouchedUnlocked vouches for a new version without creating its lock record.
	VouchedUnlocked Name = "vouched-unlocked"
	// VouchedUnreleased vouches for an erasure without releasing the version.
	VouchedUnreleased Name = "vouched-unreleased"
	// VouchedHeaderTrusted does not validate the facts in the header of a record for which a node vouches.
	VouchedHeaderTrusted Name = "vouched-header-trusted"
	// VouchedUntried vouches for a new version although a replica lacks room, or has another layout.
	VouchedUntried Name = "vouched-untried"
	// DuplicateVouched vouches for the Keep fact of a version that a replica has acknowledged as a duplicate.
	DuplicateVouched Name = "duplicate-vouched"
	// ClearedUnscanned ends the deletion of the last version without looking for a concurrent insertion.
	ClearedUnscanned Name = "cleared-unscanned"
	// ClearedUntried stores and vouches for a tombstone although a replica has another version.
	ClearedUntried Name = "cleared-untried"
	// ClearedOnDifferentSets lets a tombstone erase the last version although only one replica has erased an earlier version.
	ClearedOnDifferentSets Name = "cleared-on-different-sets"
	// ClearedOtherVersion lets a tombstone erase the current version although the caller has named another version.
	ClearedOtherVersion Name = "cleared-other-version"
	// TombstoneUnreleased vouches for a tombstone without releasing the version that the tombstone erases.
	TombstoneUnreleased Name = "tombstone-unreleased"
	// PeekedReleaseTrusted erases a version whose lock record is released on only one replica.
	PeekedReleaseTrusted Name = "peeked-release-trusted"
	// VouchedUncompared vouches for an erasure although a quorum holds another record under the erasure's version.
	VouchedUncompared Name = "vouched-uncompared"
	// TriedUncompared lets a tombstone pass the trial although the replica holds another record under the erasure's version.
	TriedUncompared Name = "tried-uncompared"
	// ImpliedUncompared accepts a header whose erasure has the version of another record.
	ImpliedUncompared Name = "implied-uncompared"
	// VouchedUnhinted leaves no hint for a replica that has missed the lock record of a vouched write.
	VouchedUnhinted Name = "vouched-unhinted"
	// DeletionUnchecked sends a deletion to the replicas without a check, and reports their refusal even if one is silent.
	DeletionUnchecked Name = "deletion-unchecked"
	// StrayChangeRefused reports the refusal of a lock change although another copy of the request may take effect.
	StrayChangeRefused Name = "stray-change-refused"
	// ReservedSent sends a reserved record at once, although its chunks may not be stored yet.
	ReservedSent Name = "reserved-sent"
	// ReservedForever vouches for a reserved record in a later layout.
	ReservedForever Name = "reserved-forever"
	// AlwaysQuiet promises a ballot without going through the commit queue, although the object has unfinished writes.
	AlwaysQuiet Name = "always-quiet"
	// AloneOnOne lists a key without its noncurrent versions if any owner lacks them.
	AloneOnOne Name = "alone-on-one"
)
