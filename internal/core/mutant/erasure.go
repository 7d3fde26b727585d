package mutant

// These mutants break rules of erasure coding; see package erasure.
const (
	// ShardsAckedByQuorum acknowledges a coded write when only a quorum has stored its shards.
	ShardsAckedByQuorum Name = "shards-acked-by-quorum"
	// ShrunkUncovered replaces a full copy by a shard although some group holds nothing.
	ShrunkUncovered Name = "shrunk-uncovered"
	// ShrunkUnverified replaces a full copy without comparing the checksums of the other shards.
	ShrunkUnverified Name = "shrunk-unverified"
	// GrownByShards gives a joining group a shard although too few full copies exist.
	GrownByShards Name = "grown-by-shards"
	// ShardSatisfiesFull treats a full copy as a duplicate of a shard.
	ShardSatisfiesFull Name = "shard-satisfies-full"
	// LateShardReplaces lets a shard that arrives late replace a full copy.
	LateShardReplaces Name = "late-shard-replaces"
	// ShardCopiedVerbatim copies a shard to another group, which accepts it.
	ShardCopiedVerbatim Name = "shard-copied-verbatim"
	// DecodedUnverified returns decoded content without checking its hash.
	DecodedUnverified Name = "decoded-unverified"
	// AbandonedUnproven treats every record that cannot be decoded as never acknowledged.
	AbandonedUnproven Name = "abandoned-unproven"
	// AbandonedDropped replaces the shard of a record that cannot be decoded by a stub.
	AbandonedDropped Name = "abandoned-dropped"
	// MovedShardTrusted finishes a move with a shard although the former owner has since acknowledged a full copy.
	MovedShardTrusted Name = "moved-shard-trusted"
	// MovedWithStubs finishes a move or a stage while shards are missing.
	MovedWithStubs Name = "moved-with-stubs"
	// LeftUnexpanded lets groups leave a coded bucket before the remaining groups have full copies.
	LeftUnexpanded Name = "left-unexpanded"
)

// These mutants break the rules that only wide codes have.
const (
	// WideAckedByFewerCopies acknowledges a write during an outage with only as many full copies as parity shards.
	WideAckedByFewerCopies Name = "wide-acked-by-fewer-copies"
	// WideAckedByMinority acknowledges a write during an outage although no quorum has the record.
	WideAckedByMinority Name = "wide-acked-by-minority"
	// FullsRuledOutByQuorum concludes that no replica has a full copy because a quorum has none.
	FullsRuledOutByQuorum Name = "fulls-ruled-out-by-quorum"
	// ShrunkBesideFewerCopies shrinks a copy during an outage, and leaves only as many full copies as parity shards.
	ShrunkBesideFewerCopies Name = "shrunk-beside-fewer-copies"
	// ShrunkOutOfOrder lets a replica rely on full copies that may shrink at the same time.
	ShrunkOutOfOrder Name = "shrunk-out-of-order"
	// MissingTakenAsUnwritten replaces a stub by a shard although the group may have lost a full copy.
	MissingTakenAsUnwritten Name = "missing-taken-as-unwritten"
)

// These mutants break the rules of a conversion between two codes.
const (
	// RecodedOneByOne lets each replica replace its shard of the old code by itself.
	RecodedOneByOne Name = "recoded-one-by-one"
	// RecodedWithFewerCopies replaces the shards while the record has only as many full copies as the code has parity
	// shards.
	RecodedWithFewerCopies Name = "recoded-with-fewer-copies"
	// RecodedOutOfStep begins the next step when the first write of a step is durable.
	RecodedOutOfStep Name = "recoded-out-of-step"
	// RecodedAcrossEpochs continues the conversion of a record under a newer layout.
	RecodedAcrossEpochs Name = "recoded-across-epochs"
	// RecodedCopiesShrunkEarly replaces the full copies although a position lacks the record.
	RecodedCopiesShrunkEarly Name = "recoded-copies-shrunk-early"
	// RecodeIgnoresMismatch acknowledges a write of a conversion although the replica has kept another form.
	RecodeIgnoresMismatch Name = "recode-ignores-mismatch"
	// RecodingEndsEarly ends the conversion before all groups have finished.
	RecodingEndsEarly Name = "recoding-ends-early"
	// RebuiltInNewCode rebuilds a shard in the new code although the other shards have the old code.
	RebuiltInNewCode Name = "rebuilt-in-new-code"
	// WriteMixesCodes lets a repeated write of a chunk replace a shard of the old code.
	WriteMixesCodes Name = "write-mixes-codes"
	// OldCodeForgotten treats a record that lacks a shard of the new code as never acknowledged.
	OldCodeForgotten Name = "old-code-forgotten"
	// OldCopiesRuledOut rules out full copies although too few positions of the old code have responded.
	OldCopiesRuledOut Name = "old-copies-ruled-out"
	// StubTakenAsGap treats a record as never acknowledged because a group without a position has only a stub.
	StubTakenAsGap Name = "stub-taken-as-gap"
	// MergedAsMissing makes a complete replica store a missing stub for a record that it has never had.
	MergedAsMissing Name = "merged-as-missing"
	// TornCensusTrusted trusts a census during which the record may have changed its code.
	TornCensusTrusted Name = "torn-census-trusted"
	// TornReadFails fails a read during which the record has changed its code.
	TornReadFails Name = "torn-read-fails"
)
