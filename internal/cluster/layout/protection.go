package layout

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
)

// Latitude is a requester's level of permission to change a bucket's protections in the layout: its versioning, its
// default retention and its default encryption.
type Latitude uint8

// The latitudes, from the most permissive to the least permissive.
const (
	MayWeaken     Latitude = iota
	MayUndoOwn             // MayUndoOwn is like MayWeaken for the user in [Bucket.ProtectedBy], and like MayStrengthen for other users.
	MayStrengthen          // MayStrengthen permits every change that weakens nothing.
	MayAdd                 // MayAdd permits enabling versioning and object lock, and setting a default where the bucket has none.
)

// Requester is the user for whom a gateway changes a bucket. The zero value is an administrator.
//
// The gateway chooses the latitude on the basis of its own layout. [BucketEditor.SetBucket] checks the change again, so that
// the change cannot undo a protection that was added in the meantime.
type Requester struct {
	User     string   `json:"user,omitempty"`
	Latitude Latitude `json:"latitude,omitempty"`
}

// IsProtected reports whether the bucket has versioning or a default encryption. Object lock includes versioning.
func (b *Bucket) IsProtected() bool {
	return b.Versioning == record.VersioningEnabled || b.Encryption != ""
}

// Exceeds describes the part of a change that the requester's latitude does not cover, in words that complete the phrase
// "A user cannot". It returns "" if the latitude covers the whole change.
func (c *BucketChange) Exceeds(b *Bucket) string {
	if c.By.Latitude == MayWeaken || c.By.Latitude == MayUndoOwn && b.ProtectedBy == c.By.User {
		return ""
	}
	onlyAdds, old, lock := c.By.Latitude == MayAdd, &b.ObjectLock, c.ObjectLock
	// Nobody can suspend the versioning of a bucket with object lock. Terraform expects the error from that rule, so
	// this case is not reported here.
	losesVersioning := b.Versioning == record.VersioningEnabled && !old.Enabled
	switch {
	case c.Versioning == record.VersioningSuspended && (losesVersioning || onlyAdds):
		return "suspend versioning"
	case c.Encryption != nil && b.Encryption != "" && *c.Encryption != b.Encryption:
		return "change or remove the default encryption"
	case lock == nil || old.Mode == 0:
		return ""
	case onlyAdds && (lock.Mode != old.Mode || lock.Period() != old.Period()):
		return "change or remove the default retention"
	case lock.Mode < old.Mode || lock.Period() < old.Period():
		return "shorten, relax or remove the default retention"
	}
	return ""
}

func (c *BucketChange) checkLatitude(b *Bucket) error {
	if change := c.Exceeds(b); change != "" {
		return refuse(foci.Denied, "bucket "+foci.Clip(c.Name), "the bucket has just changed, so the request would "+change, "read the bucket's settings again")
	}
	return nil
}

// protector returns [Bucket.ProtectedBy] for the result of a change. Repeating or extending a protection that someone else
// has set does not make the user its owner.
func (c *BucketChange) protector(old, next *Bucket) string {
	switch {
	case c.Versioning == record.VersioningOff && c.ObjectLock == nil && c.Encryption == nil:
		return old.ProtectedBy
	case next.IsProtected() && (!old.IsProtected() || old.ProtectedBy == c.By.User):
		return c.By.User
	}
	return ""
}
