package status

import (
	"time"

	"github.com/foci-store/foci"
)

// Compaction is the compaction status of one backend. Compaction reclaims the
// space of replaced data.
type Compaction struct {
	Backend foci.BackendID `json:"backend"`
	Group   foci.Group     `json:"group"`
	Dir     string         `json:"dir"`
	Error   string         `json:"error,omitempty"` // why compaction cannot run; empty if it can

	Asked    bool      `json:"asked"`            // a requested compaction has not finished
	Ended    time.Time `json:"ended,omitzero"`   // when the last requested compaction finished; zero if none since node start
	Segment  uint64    `json:"segment"`          // the segment being compacted; 0 if none
	Paused   string    `json:"paused,omitempty"` // why compaction is throttled; empty if it is not
	Segments int       `json:"segments"`         // number of log segment files
	Log      uint64    `json:"log_bytes"`        // total size of the segments
	Live     uint64    `json:"live_bytes"`       // content of objects; the rest is history and garbage
	Copied   uint64    `json:"copied_bytes"`     // bytes rewritten since node start
	Freed    uint64    `json:"freed_bytes"`      // bytes of segments removed since node start
	Removed  uint64    `json:"removed"`          // segments removed since node start
	Dropped  uint64    `json:"dropped"`          // history records dropped since node start
	Left     int       `json:"left"`             // segments that cannot be compacted because they are partly unreadable
	Why      string    `json:"why,omitempty"`    // the error of one such segment
	Full     bool      `json:"full,omitempty"`   // the disk was still full when the last requested compaction ended
}
