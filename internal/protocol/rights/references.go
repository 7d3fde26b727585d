package rights

import (
	"crypto/sha256"
	"encoding/hex"
	"strings"

	"github.com/foci-store/foci"
)

const (
	referencesPrefix = Reserved + "refs"
	namedReferences  = referencesPrefix + "."
	hashedReferences = referencesPrefix + "-"
)

// ReferencesOf returns the reserved bucket that holds the reference records of a bucket's uploads. The reserved bucket
// uses the same groups as the given bucket. If the bucket's name is too long to be included, the result has a hash of
// the name.
func ReferencesOf(bucket string) string {
	if len(namedReferences)+len(bucket) <= foci.MaxBucketLen {
		return namedReferences + bucket
	}
	sum := sha256.Sum256([]byte(bucket))
	return hashedReferences + hex.EncodeToString(sum[:16])
}

// IsReferences reports whether a bucket holds reference records.
func IsReferences(bucket string) bool { return strings.HasPrefix(bucket, referencesPrefix) }

// ReferencedBucket is the inverse of [ReferencesOf]. It fails for a name with a hash.
func ReferencedBucket(references string) (bucket string, ok bool) {
	return strings.CutPrefix(references, namedReferences)
}
