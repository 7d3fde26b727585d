package rights

import "strings"

const locksPrefix = Reserved + "lock"

// LocksOf returns the reserved bucket that holds the lock records of a bucket's versions. The reserved bucket uses the
// same groups as the given bucket, and is named like the result of [ReferencesOf].
func LocksOf(bucket string) string {
	return locksPrefix + strings.TrimPrefix(ReferencesOf(bucket), referencesPrefix)
}

// IsLocks reports whether a bucket holds lock records.
func IsLocks(bucket string) bool { return strings.HasPrefix(bucket, locksPrefix) }

// ReferencesBeside converts the name LocksOf(b) to the name ReferencesOf(b).
func ReferencesBeside(locks string) string {
	return referencesPrefix + strings.TrimPrefix(locks, locksPrefix)
}
