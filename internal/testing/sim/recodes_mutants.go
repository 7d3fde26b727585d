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
	RecodingEndsEarly        = Mutant(mutant.RecodingEndsEarly)
	RebuiltInNewCode         = Mutant(mutant.RebuiltInNewCode)
	WriteMixesCodes          = Mutant(mutant.WriteMixesCodes)
	OldCodeForgotten         = Mutant(mutant.OldCodeForgotten)
	StubTakenAsGap           = Mutant(mutant.StubTakenAsGap)
	TornCensusTrusted        = Mutant(mutant.TornCensusTrusted)
)

// RecodeMutants lists those mutants.
var RecodeMutants = []Mutant{
	RecodedOneByOne, RecodedWithFewerCopies, RecodedOutOfStep, RecodedAcrossEpochs, RecodedCopiesShrunkEarly,
	RecodingEndsEarly, RebuiltInNewCode, WriteMixesCodes, OldCodeForgotten,
	StubTakenAsGap, TornCensusTrusted, MergedAsMissing,
}
