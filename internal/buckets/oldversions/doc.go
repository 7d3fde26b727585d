// Package oldversions reads the noncurrent versions and delete markers that gateways of earlier
// releases stored, so that they can be migrated into the objects' own logs. Package
// [github.com/foci-store/foci/internal/migrate/versions] does that, after [Store.Begin] has marked the bucket.
//
// Those gateways kept the current version in the object itself, with its version ID in the metadata.
// Before they replaced or removed the object, they copied it to a record in the reserved bucket:
//
//	old/BUCKET/KEY 0x01 0x01 VERSION KIND    VERSION is inverted, so the newest sorts first
//
// A record is not necessarily noncurrent. The current version also has a record if it was restored,
// or if a write that was about to replace it failed. A delete wrote its marker before it removed the
// object. A null version that was restored and replaced may have two records with the same time.
//
// The package has no state, goroutines or locks.
package oldversions
