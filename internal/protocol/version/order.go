package version

import "github.com/foci-store/foci"

// Order constrains the version of one write by a file system. The zero value means an ordinary write.
type Order struct {
	// Guess, unless it is 0, is a timestamp under which the write is first tried in one round trip. If that attempt
	// fails, an ordinary write follows, so the write may be applied twice. A put on the condition that the object is
	// absent may set Guess only if every competing write sets Above to at least that timestamp.
	Guess int64
	// Above makes a conditional write use a ballot with a later timestamp than this version.
	Above foci.Version
	// Anchor is the key of the object that has the version Above, in the same bucket. That object is the evidence
	// for the ballot if Above is ahead of the replicas' clocks.
	Anchor string
}
