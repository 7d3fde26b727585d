package version

import "github.com/foci-store/foci"

// Order constrains the version of one write by a file system. The zero value means an ordinary write.
type Order struct {
	// Guess, unless it is 0, is a timestamp under which the write is first tried in one round trip. If that attempt
	// fails, an ordinary write follows, so the write may be applied twice. A put-if-absent may set Guess only if every
	// competing write sets its Above field to at least that timestamp.
	Guess int64
	// Above makes a conditional write use a ballot with a later timestamp than this version.
	Above foci.Version
	// Anchor is the key of an object in the same bucket, whose version is the value of the Above field. If that version
	// is ahead of the replicas' clocks, the object proves to them that the ballot's time is legitimate.
	Anchor string
}
