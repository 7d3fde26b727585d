package diskhealth

import "slices"

// Content is what a backend's directory holds.
type Content uint8

// These are the kinds of content.
const (
	Nothing      Content = iota // The directory is empty or does not exist.
	OwnData                     // The directory holds the backend.
	Superseded                  // The directory holds the backend, but a finished refill has replaced the directory, or it has diverged.
	Obsolete                    // The directory holds the backend from before its ranges were rebuilt on other disks.
	Discarded                   // The directory held obsolete data, which the node has begun to delete.
	Garbled                     // The directory's identity file is damaged.
	OtherBackend                // The directory holds another backend.
	OtherFiles                  // The directory holds files, but no identity file.
	Unreadable                  // The directory cannot be read.
)

// Mount is a mounted file system. The zero value means that the mount is unknown.
type Mount struct {
	Point string `json:"point,omitempty"`
	Type  string `json:"type,omitempty"`
}

// Sighting is what a node sees at the path of a backend that is not open.
type Sighting struct {
	Content Content
	// IsKnown reports that the directory has held the backend before.
	IsKnown bool
	// IsVacant reports that the layout needs none of the backend's data.
	IsVacant bool
	// IsStart reports that this is the node's first attempt to open the backend. The operator may have moved the files.
	IsStart bool

	// Recorded is the mount that held the backend when the backend was last open. Present is the mount that holds the
	// backend's path now.
	Recorded, Present Mount
	// IsMounted reports that a file system is mounted at the recorded point.
	IsMounted bool
	// IsOuter reports that the recorded mount point is a path within the present mount.
	IsOuter bool
	// IsPartial reports that the present mount shows only a part of its file system, as a bind mount of a directory does.
	IsPartial bool
	// HoldsMore reports that the present mount holds more than lost+found and the directories of its backends.
	HoldsMore bool
	// RejectsWrites reports that the node cannot create files in the directory.
	RejectsWrites bool
	// IsNodeDirGone reports that the directory lies in the node's own directory, whose disk has been unmounted.
	IsNodeDirGone bool
	// IsMisplaced reports that the [Guard] forbids creating the backend in the directory.
	IsMisplaced bool
}

// Finding says what a node does about a backend that is not open.
type Finding uint8

// These are the findings. The node creates a backend only after a finding for which [Finding.IsEmpty] is true.
const (
	Usable        Finding = iota // Open the backend.
	Unneeded                     // The backend's data is obsolete.
	Unmounted                    // Wait, because the path leads into the mount point of an absent disk.
	VolatileMount                // Wait, because a file system in memory has taken the disk's place.
	Misplaced                    // Wait, because the [Guard] forbids creating the backend.
	Unusable                     // Wait, because of the directory's content.
	Unwritable                   // Wait, because the directory rejects writes.

	NoRecord    // The directory is empty, and the backend had no mount point of its own.
	OtherMount  // The directory is empty, and lies on another mount than before.
	PartialDisk // The directory is empty, and the rest of its file system cannot be seen.
	UsedDisk    // The directory is empty, but its file system holds other files.
	Blank       // A new disk has replaced the backend's disk.
	Emptied     // The node has deleted the obsolete data on the backend's disk.
)

// IsEmpty reports whether a refill may use the directory.
func (f Finding) IsEmpty() bool { return f >= NoRecord }

// IsProven reports whether a refill may use the directory without an operator's command.
func (f Finding) IsProven() bool { return f >= Blank }

// volatileTypes are the file systems that containers and boot scripts mount in place of a missing disk.
var volatileTypes = []string{"tmpfs", "ramfs", "rootfs", "devtmpfs", "overlay", "autofs"}

// Classify decides what to do about a backend. An empty directory may be the mount point of a disk that is merely
// unmounted. A refill there would fill the wrong file system and make the cluster treat the real disk as lost, so
// [Blank] needs positive proof.
func (s *Sighting) Classify() Finding {
	hasRecord := s.Recorded.Point != "" && s.Present.Point != ""
	switch {
	case s.IsStart && s.Content == OwnData && !s.IsVacant:
		return Usable
	case s.IsNodeDirGone, hasRecord && !s.IsMounted && s.IsOuter:
		return Unmounted
	case hasRecord && s.Present.Type != s.Recorded.Type && slices.Contains(volatileTypes, s.Present.Type):
		return VolatileMount
	case s.IsMisplaced && (s.Content == Nothing || s.Content == OtherFiles && !s.IsKnown):
		return Misplaced
	case !s.IsVacant && (s.Content == OwnData || !s.IsKnown && (s.Content == Nothing || s.Content == OtherFiles)):
		return Usable
	case s.Content == Obsolete && s.IsVacant:
		return Unneeded
	case s.Content != Nothing && s.Content != Discarded:
		return Unusable
	case s.RejectsWrites:
		return Unwritable
	case s.Content == Discarded:
		return Emptied
	case !s.IsKnown: // A node that has lost its node directory trusts the configured path, as it does for its other backends.
		return Blank
	case !hasRecord:
		return NoRecord
	case s.Present.Point != s.Recorded.Point:
		return OtherMount
	case s.IsPartial:
		return PartialDisk
	case s.HoldsMore:
		return UsedDisk
	}
	return Blank
}
