package mutant

// These mutants break rules of package listing, and are caught by the simulator.
const (
	// RangeWithoutQuorum accepts a page once the first token range has a quorum.
	RangeWithoutQuorum Name = "range-without-quorum"
	// OmissionByQuorum accepts a page without tombstones although some owners have not responded.
	OmissionByQuorum Name = "omission-by-quorum"
	// MinorityListed lists a key that fewer than a quorum of its owners have returned, without reading the key.
	MinorityListed Name = "minority-listed"
)
