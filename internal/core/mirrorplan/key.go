package mirrorplan

import (
	"slices"

	"github.com/foci-store/foci"
)

// Version is a version or a delete marker in the source.
type Version struct {
	ID     foci.Version
	Marker bool
	// Sum covers the content and all metadata that S3 cannot change in place.
	Sum         Sum
	Fingerprint Sum
	Stamp       *Stamp // Stamp is set if another mirror wrote the version.
	Skip        bool   // Skip reports that the version cannot be copied.
	// Folder reports an empty object whose key ends in a slash. MinIO keeps no versions of such an object, so
	// it is copied only while it is current.
	Folder bool
}

func (v *Version) origin() Origin {
	if v.Stamp != nil {
		return v.Stamp.Origin
	}
	return Origin{v.ID, v.Fingerprint}
}

// NullID is the ID of a copy that was written without versioning.
const NullID = "null"

// Copy is a version or a delete marker at the destination.
type Copy struct {
	ID          string
	Marker      bool
	Fingerprint Sum
	Stamp       *Stamp
	// Adopted reports that the mirror did not write the copy. The copy is either a delete marker that is older than the
	// mirror, or content that someone else wrote with the mirror's stamp. A plan may replace or hide such content, but
	// never deletes it.
	Adopted bool

	// A [Plan] does not depend on the remaining fields.

	Modified int64 // Modified is the store's time of the write, in ns since 1970, rounded down to a second.
	Size     int64
	Headers  Sum // Headers covers the metadata that S3 cannot change in place.
}

// Key is the state of one key on both sides.
type Key struct {
	Mirror    uint64 // Mirror is the ID of this mirror.
	Delete    bool   // Delete copies permanent deletions.
	Versioned bool   // Versioned reports that the destination keeps versions.
	// Source and Copies are ordered oldest first. If the destination keeps no versions, each has at most
	// the current version.
	Source []Version
	Copies []Copy
}

// Owns reports whether this mirror wrote a copy.
func (k *Key) Owns(c *Copy) bool {
	return c.Stamp != nil && c.Stamp.Path[len(c.Stamp.Path)-1] == k.Mirror
}

// Boundary reports whether a plan can ignore everything below a copy. The plan covers the versions at or above the
// floor argument. No copy below a boundary holds a newer version than the boundary holds.
func (k *Key) Boundary(c *Copy, floor foci.Version) bool {
	return k.Owns(c) && c.Stamp.Version == c.Stamp.High && !floor.Less(c.Stamp.Version)
}

// StampFor returns the stamp, not yet sealed, for a copy of v.
func (k *Key) StampFor(v *Version, high foci.Version) *Stamp {
	s := &Stamp{Version: v.ID, Sum: v.Sum, High: foci.Later(high, v.ID), Origin: v.origin(), Path: []uint64{k.Mirror}}
	if v.Stamp != nil {
		s.Path = slices.Concat(v.Stamp.Path[max(0, len(v.Stamp.Path)+1-MaxPath):], s.Path)
	}
	return s
}

// Returned reports whether a version was copied from this mirror's destination with its metadata intact. A plan needs all
// copies to determine whether a client or a loop of mirrors made that copy, so the caller must not stop at a boundary.
func (k *Key) Returned(v *Version) bool { return k.Owns(&Copy{Stamp: v.Stamp}) }

// Action is the kind of a [Step].
type Action uint8

// The actions.
const (
	Put       Action = iota + 1 // copy a version that the destination lacks
	PutAgain                    // copy a version again, to make it current
	Mark                        // add a delete marker
	MarkAgain                   // add a delete marker that hides no content; MinIO ignores such a request
	Remove                      // delete a copy or a delete marker permanently
)

// Step is one request to the destination.
type Step struct {
	Action Action
	Source int          // Source is an index of Key.Source, for Put and PutAgain.
	High   foci.Version // High is the argument for [Key.StampFor].
	Copy   int          // Copy is an index of Key.Copies, for Remove.
}

// Pair says that a copy holds a version.
type Pair struct {
	Source, Copy int  // Source and Copy are indexes of Key.Source and Key.Copies.
	Upstream     bool // Upstream reports that the source's version was copied from the destination.
}

// Plan is the result of comparing a key.
type Plan struct {
	Steps []Step
	// Pairs lists the copies that hold a version of the source, including copies that others wrote.
	Pairs []Pair
	// Kept lists this mirror's copies of deleted versions, and Foreign lists all other content that holds no version of
	// the source. Both hold indexes of Key.Copies.
	Kept, Foreign []int
	// Skipped lists the indexes of the versions that are missing at the destination but cannot be copied.
	Skipped []int
	// Blocked reports that the source's current state cannot become current at the destination, because
	// that would replace or hide a write of someone else.
	Blocked bool
	// Looped reports that the source's current version came back through a loop, and that the destination has
	// other current content.
	Looped bool
}
