package layout

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
)

// hiddenProtectionMark names a placeholder bucket. A layout has this bucket if its fields for encryption
// and object lock were cleared for an older client.
const hiddenProtectionMark = "foci.hidden-protection"

// marks is the number of placeholder buckets that [Layout.Reduced] can add.
const marks = 3

// EnableProtection returns a layout with Protection and ObjectModel set. The caller must have checked
// that all nodes support encryption and object lock.
func (l *Layout) EnableProtection() (*Layout, error) {
	next := l.next()
	next.protect()
	return next.validated()
}

// protect records that all nodes support encryption and object lock.
func (l *Layout) protect() { l.ObjectModel, l.Protection = true, true }

// hideProtection removes the fields for encryption and object lock from a copy of a layout.
func (l *Layout) hideProtection() {
	if !l.Protection {
		return
	}
	l.Protection, l.DataKeys = false, nil
	for name, b := range l.Buckets {
		b.clearProtection()
		l.Buckets[name] = b
	}
	l.setBucket(hiddenProtectionMark, Bucket{Groups: l.DefaultGroups, Removed: true})
}

// clearProtection clears the settings that need [Layout.Protection].
func (b *Bucket) clearProtection() {
	b.ObjectLock = record.BucketLock{}
	b.Encryption = ""
}

// checkProtection validates the fields for encryption and object lock.
func (l *Layout) checkProtection() error {
	switch {
	case l.Protection && !l.ObjectModel:
		return foci.Errorf(foci.Invalid, "encryption and object lock need the object model, which the layout does not record")
	case l.Protection && len(l.Buckets) > MaxBuckets-marks:
		return foci.Errorf(foci.TooLarge, "%d buckets including removed ones, want at most %d", len(l.Buckets), MaxBuckets-marks)
	}
	return nil
}
