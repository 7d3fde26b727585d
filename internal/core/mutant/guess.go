package mutant

// These mutants break rules of writes with a guessed version; see quorum.NewGuess.
const (
	// GuessBelowNewest lets a replica acknowledge a guessed version although it has a newer record.
	GuessBelowNewest Name = "guess-below-newest"
	// SealBelowGuess lets a recovering mount seal a journal under any ballot, even a ballot below a guessed version.
	SealBelowGuess Name = "seal-below-guess"
)
