package sim

import "github.com/foci-store/foci/internal/core/mutant"

// Mutants of a conversion between two codes, for coded runs with [Recodes]. Package mutant describes them.
const (
	MergedAsMissing          = Mutant(mutant.MergedAsMissing)
	RecodedOneByOne          = Mutant(mutant.RecodedOneByOne)
	RecodedWithFewerCopies   = Mutant(mutant.RecodedWithFewerCopies)
	RecodedOutOfStep         = Mutant(mutant.RecodedOutOfStep)
	RecodedAcrossEpochs      = Mutant(mutant.RecodedAcrossEpochs)
	RecodedCopiesShrunkEarly = Mutant(mutant.RecodedCopiesShrunkEarly)
	RecodeIgnoresMismatch    = Mutant(mutant.RecodeIgnoresMismatch)
	RecodingEndsEarly        = Mutant(mutant.RecodingEndsEarly)
	RebuiltInNewCode         = Mutant(mutant.RebuiltInNewCode)
	WriteMixesCodes          = Mutant(mutant.WriteMixesCodes)
	OldCodeForgotten         = Mutant(mutant.OldCodeForgotten)
	OldCopiesRuledOut        = Mutant(mutant.OldCopiesRuledOut)
	StubTakenAsGap           = Mutant(mutant.StubTakenAsGap)
	TornCensusTrusted        = Mutant(mutant.TornCensusTrusted)
	TornReadFails            = Mutant(mutant.TornReadFails)
)

// RecodeMutants lists those mutants.
var RecodeMutants = []Mutant{
	RecodedOneByOne, RecodedWithFewerCopies, RecodedOutOfStep, RecodedAcrossEpochs, RecodedCopiesShrunkEarly,
	RecodeIgnoresMismatch, RecodingEndsEarly, RebuiltInNewCode, WriteMixesCodes, OldCodeForgotten,
	OldCopiesRuledOut, StubTakenAsGap, TornCensusTrusted, TornReadFails, MergedAsMissing,
}
