package reserved

import "time"

// Replicas cannot refuse a write to a removed bucket, so an access log that arrived late would belong to the next
// bucket of that name. The delivery of an access log and the removal of its target bucket must therefore not overlap.
// They use claims, which are empty records, for mutual exclusion:
//
//  1. Each side writes its own claim, and then lists the claims of the other side. At least one side thus sees the other.
//  2. A side that sees an unexpired claim gives up with Busy.
//  3. A delivery then checks that the target's marker is unchanged, and a removal checks that the bucket is empty.
//  4. Each side sends its writes within ClaimTime, and then removes its claim. The claim stays if the outcome of a
//     write is unknown.
//
// In the key of a claim, the prefix is followed by the bucket's name, a slash and a unique text.
const (
	DeliveryClaims = "log-delivery/"
	RemovalClaims  = "bucket-removal/"
)

const (
	// ClaimTime is how long the holder of a claim may send writes.
	ClaimTime = 5 * time.Minute
	// ClaimLifetime is the age at which a claim expires. The time beyond ClaimTime covers clock skew and delayed requests.
	ClaimLifetime = 15 * time.Minute
)
