package fscheck

import "time"

// Kind is a type of damage.
type Kind string

// The kinds of damage.
const (
	DamagedObject Kind = "damaged_object" // an object is unreadable or malformed
	MissingPage   Kind = "missing_page"   // a page of a directory or a file is missing
	MissingInode  Kind = "missing_inode"  // an entry names an inode that is missing, removed or unreadable
	WrongType     Kind = "wrong_type"     // an entry and its inode have different file types
	WrongLinks    Kind = "wrong_links"    // a link count does not match the entries
	WrongParent   Kind = "wrong_parent"   // a directory's parent is not the directory that lists it
	WrongHash     Kind = "wrong_hash"     // an entry is not where a lookup searches for it
	WrongSize     Kind = "wrong_size"     // a size does not match the content or the entries
	Cycle         Kind = "cycle"          // a directory is its own ancestor
	Unreachable   Kind = "unreachable"    // an inode that was not removed has no path
	StrayRow      Kind = "stray_row"      // a row has no inode, or does not suit its inode or page
	BadExtent     Kind = "bad_extent"     // an extent exceeds its stripe or its block
	MissingBlock  Kind = "missing_block"  // a block of a file is missing
	UsedTwice     Kind = "used_twice"     // a block or a map page has two owners
	UsedInTrash   Kind = "used_in_trash"  // the trash lists something that is in use
	WrongCounter  Kind = "wrong_counter"  // the session counter would hand out an ID that is in use

	IncompleteSnapshot Kind = "incomplete_snapshot" // a page or a block of a named snapshot is missing or damaged
)

// Problem is one instance of damage.
type Problem struct {
	Kind Kind `json:"kind"`
	// Path is a path of the affected file. It starts with "inode N" if the file is unreachable from the root.
	Path   string `json:"path,omitempty"`
	Inode  uint64 `json:"inode,omitempty"`
	Key    string `json:"key,omitempty"` // Key names the affected object in the bucket.
	Detail string `json:"detail"`
}

// MaxProblems is the highest number of problems that a report lists.
const MaxProblems = 1000

// Report is the result of a check. It describes the file system before anything was reclaimed.
type Report struct {
	Name   string        `json:"name"`
	Paused time.Duration `json:"paused_ns"` // Paused is how long the mounts could not make changes.

	Directories int64 `json:"directories"`
	Files       int64 `json:"files"`  // Files counts all inodes with a name, other than directories.
	Bytes       int64 `json:"bytes"`  // Bytes is the total size of those files.
	Blocks      int64 `json:"blocks"` // Blocks counts the blocks of those files.

	// SparseBlocks counts the blocks that have a large unused part because of holes or overwrites. UnusedBytes is the
	// total size of the unused parts.
	SparseBlocks int64 `json:"sparse_blocks"`
	UnusedBytes  int64 `json:"unused_bytes"`

	// TrashBlocks and TrashBytes describe the stored blocks that wait for their deletion.
	TrashBlocks int64 `json:"trash_blocks"`
	TrashBytes  int64 `json:"trash_bytes"`

	// Snapshots counts the named snapshots. SnapshotBlocks and SnapshotBytes describe the blocks that are kept only
	// for snapshots.
	Snapshots      int   `json:"snapshots"`
	SnapshotBlocks int64 `json:"snapshot_blocks"`
	SnapshotBytes  int64 `json:"snapshot_bytes"`

	// The leak counts describe the objects that are in neither the tree nor the trash. In a damaged file system, they
	// may include parts of the damaged files.
	LeakedBlocks int64 `json:"leaked_blocks"`
	LeakedBytes  int64 `json:"leaked_bytes"` // LeakedBytes is the total size of the leaked blocks.
	LeakedPages  int64 `json:"leaked_pages"`
	LeakedInodes int64 `json:"leaked_inodes"` // LeakedInodes counts the removed files that the trash does not list.

	// Damage is the number of problems, and Problems lists the first MaxProblems of them.
	Damage   int64     `json:"damage"`
	Problems []Problem `json:"problems"`
	// Incomplete reports that damage has prevented the freeze, so that the tree was not checked.
	Incomplete bool `json:"incomplete,omitempty"`
	// Reclaimed reports that the leaks were deleted and the trash was emptied.
	Reclaimed bool `json:"reclaimed"`
}

// HasLeaks reports whether anything is leaked.
func (r *Report) HasLeaks() bool { return r.LeakedBlocks+r.LeakedPages+r.LeakedInodes > 0 }
