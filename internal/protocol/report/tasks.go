package report

import (
	"time"

	"github.com/foci-store/foci"
)

// ScrubReport is the scrub status of one backend. A scrub reads all records and verifies their
// checksums.
type ScrubReport struct {
	Backend foci.BackendID `json:"backend"`
	Group   foci.Group     `json:"group"`
	Dir     string         `json:"dir"`
	Error   string         `json:"error,omitempty"` // why the backend is not scrubbed; otherwise empty

	Pass    uint64    `json:"pass"`              // number of the pass under way, or of the last one; 0: there was none
	Phase   string    `json:"phase"`             // idle, or the structure being read: log or index
	Asked   bool      `json:"asked"`             // a requested pass has not finished
	Began   time.Time `json:"began,omitzero"`    // start of the pass
	Ended   time.Time `json:"ended,omitzero"`    // end of the last complete pass; zero if there was none
	Next    time.Time `json:"next,omitzero"`     // start of the next scheduled pass; zero if one is running or none is scheduled
	Done    int64     `json:"done_bytes"`        // log bytes that the pass has read
	Total   int64     `json:"total_bytes"`       // size of the log when the pass started
	Records uint64    `json:"records"`           // records that the pass has verified
	Found   uint64    `json:"found"`             // bad records that the pass has found
	Limit   int64     `json:"limit_bytes_per_s"` // read rate limit; 0 if there is none
	Late    bool      `json:"late"`              // the pass has exceeded the scrub period, or Limit is too low to finish in time

	IndexWrong string      `json:"index_wrong,omitempty"` // how index and log differ; the next start rebuilds the index
	Bad        []BadRecord `json:"bad"`                   // the known bad records
	MoreBad    uint64      `json:"more_bad,omitempty"`    // number of bad records that Bad omits
}

// BadRecord is a damaged record. Reading it fails with Corrupt.
type BadRecord struct {
	Segment uint64    `json:"segment"`
	Offset  uint32    `json:"offset"`            // 0: the whole segment
	ID      string    `json:"id,omitempty"`      // ID of the object or chunk; empty: unknown
	Version string    `json:"version,omitempty"` // empty: unknown
	Seen    time.Time `json:"seen"`              // when it was first found

	// Bucket and Key name the object. For a chunk, they name the object for which the chunk was uploaded. Both are
	// empty if the name cannot be read, and Key is empty in the cluster's own buckets.
	Bucket string `json:"bucket,omitempty"`
	Key    string `json:"key,omitempty"`
}

// CompactionReport is the compaction status of one backend. Compaction reclaims the space of
// replaced content.
type CompactionReport struct {
	Backend foci.BackendID `json:"backend"`
	Group   foci.Group     `json:"group"`
	Dir     string         `json:"dir"`
	Error   string         `json:"error,omitempty"` // why the backend is not compacted; otherwise empty

	Asked    bool      `json:"asked"`            // a requested compaction has not finished
	Ended    time.Time `json:"ended,omitzero"`   // end of the last requested compaction; zero if none since the node started
	Segment  uint64    `json:"segment"`          // the segment being compacted; 0: none
	Paused   string    `json:"paused,omitempty"` // why compaction is slowed down; empty if it is not
	Segments int       `json:"segments"`         // files of the log
	Log      uint64    `json:"log_bytes"`        // total size of the segments
	Live     uint64    `json:"live_bytes"`       // content of objects; the rest is history and garbage
	Copied   uint64    `json:"copied_bytes"`     // bytes rewritten since the node started
	Freed    uint64    `json:"freed_bytes"`      // bytes of segments removed since the node started
	Removed  uint64    `json:"removed"`          // segments removed since the node started
	Dropped  uint64    `json:"dropped"`          // history records dropped since the node started
	Left     int       `json:"left"`             // segments that cannot be compacted because they are partly unreadable
	Why      string    `json:"why,omitempty"`    // the read error of one of the segments that Left counts
	Full     bool      `json:"full,omitempty"`   // the disk was still full when the last requested compaction ended
}

// ComparisonReport is the anti-entropy status of a pair of backends in different groups.
type ComparisonReport struct {
	Backend   foci.BackendID `json:"backend"`
	Group     foci.Group     `json:"group"`
	With      foci.BackendID `json:"with"`
	WithGroup foci.Group     `json:"with_group"`
	WithNode  string         `json:"with_node"`

	Asked    bool      `json:"asked"`           // a requested comparison has not finished
	Ended    time.Time `json:"ended,omitzero"`  // when the last comparison finished or failed; zero if none since the start
	Equal    time.Time `json:"equal,omitzero"`  // when the pair was last in sync, apart from writes in flight; zero if not since the start
	Differ   int       `json:"differ"`          // objects that differed in the last comparison, apart from writes in flight
	More     bool      `json:"more"`            // more objects differed than Differ counts
	Repaired uint64    `json:"repaired"`        // objects repaired since the start
	Error    string    `json:"error,omitempty"` // why the last comparison, or one of its repairs, failed
}

// OldestSync names the pair of backends that a node's anti-entropy has synchronized least recently.
type OldestSync struct {
	Backend foci.BackendID `json:"backend"`
	With    foci.BackendID `json:"with"`
	// Time is when a comparison last ended with all differences repaired, or else when the node began to watch the pair.
	Time time.Time `json:"time"`
	// Every is the node's pause between two rounds of comparisons.
	Every time.Duration `json:"every_ns"`
}

// CollectionReport is a node's part of a garbage collection. Each object is counted by one node.
type CollectionReport struct {
	Running      bool      `json:"running"`                // the collection has not finished
	WaitingUntil time.Time `json:"waiting_until,omitzero"` // the expiry of the history that the collection waits for
	Ended        time.Time `json:"ended,omitzero"`         // when the collection finished
	Released     int       `json:"released"`               // deleted or replaced large objects whose chunks were released
	Abandoned    uint64    `json:"abandoned_bytes"`        // bytes of unfinished uploads that were freed
	Retained     int       `json:"retained"`               // deleted or replaced large objects that are still kept as history
	Blocked      int       `json:"blocked"`                // objects and uploads that could not be freed, counted by every node that tried
	Why          string    `json:"why,omitempty"`          // the error of one such object or upload
}

// MoveReport describes a range transfer, in which a backend takes over a part of its group's data.
type MoveReport struct {
	Backend foci.BackendID `json:"backend"`
	Node    string         `json:"node,omitempty"` // Node is the name of the backend's node. It is set only in a LayoutStatus.
	Group   foci.Group     `json:"group"`
	Share   float64        `json:"share,omitempty"`   // Share is the fraction of the group's objects. It is set only in a LayoutStatus.
	Lost    bool           `json:"lost,omitempty"`    // Lost means that the backend lost its directory and is being refilled.
	Merging bool           `json:"merging,omitempty"` // Merging means that the backend owns the ranges but is out of quorum for them. Otherwise it is copying.
	Began   time.Time      `json:"began,omitzero"`    // Began is when the transfer started or resumed after a restart, or zero.
	Objects int64          `json:"objects"`           // Objects is the number of objects transferred since Began.
	Why     string         `json:"why,omitempty"`     // Why says what the transfer is waiting for.
	Stuck   bool           `json:"stuck,omitempty"`   // Stuck means that the transfer cannot finish with the backends that respond.
}
