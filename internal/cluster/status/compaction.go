package status

import (
	"time"

	"github.com/foci-store/foci"
)

// Compaction is that of one backend: how it gives back the space of what was replaced.
type Compaction struct {
	Backend foci.BackendID `json:"backend"`
	Group   foci.Group     `json:"group"`
	Dir     string         `json:"dir"`
	Error   string         `json:"error,omitempty"` // why it does not compact; empty: it does

	Asked    bool      `json:"asked"`            // it was asked for, and has not ended
	Ended    time.Time `json:"ended,omitzero"`   // when the last one that was asked for did; zero: none since the start of the node
	Segment  uint64    `json:"segment"`          // that is compacted now; 0: none
	Paused   string    `json:"paused,omitempty"` // why it is slow; empty: it is not
	Segments int       `json:"segments"`         // files of the log
	Log      uint64    `json:"log_bytes"`        // of these
	Live     uint64    `json:"live_bytes"`       // content of objects; the rest is history and garbage
	Copied   uint64    `json:"copied_bytes"`     // written again since the start of the node
	Freed    uint64    `json:"freed_bytes"`      // of segments that were removed since then
	Removed  uint64    `json:"removed"`          // segments, since then
	Dropped  uint64    `json:"dropped"`          // records of history, since then
	Left     int       `json:"left"`             // segments that cannot be compacted, because something of them cannot be read
	Why      string    `json:"why,omitempty"`    // about one of these
}
