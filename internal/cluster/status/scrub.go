package status

import (
	"time"

	"github.com/foci-store/foci"
)

// Scrub is the scrub status of one backend. A scrub verifies that all stored
// records are intact.
type Scrub struct {
	Backend foci.BackendID `json:"backend"`
	Group   foci.Group     `json:"group"`
	Dir     string         `json:"dir"`
	Error   string         `json:"error,omitempty"` // why the scrub cannot run; empty if it can

	Pass    uint64    `json:"pass"`              // number of the running pass, or of the last pass; 0 if no pass has run
	Phase   string    `json:"phase"`             // "idle", or the part being read: "log" or "index"
	Asked   bool      `json:"asked"`             // a requested pass has not finished
	Began   time.Time `json:"began,omitzero"`    // when the pass began
	Ended   time.Time `json:"ended,omitzero"`    // when the last complete pass ended; zero if none
	Next    time.Time `json:"next,omitzero"`     // next scheduled pass; zero if a pass is running or none is scheduled
	Done    int64     `json:"done_bytes"`        // log bytes read by the pass
	Total   int64     `json:"total_bytes"`       // log size when the pass began
	Records uint64    `json:"records"`           // records verified by the pass
	Found   uint64    `json:"found"`             // bad records found by the pass
	Limit   int64     `json:"limit_bytes_per_s"` // read rate limit
	Late    bool      `json:"late"`              // the rate limit is too low to finish within the scrub period

	IndexWrong string      `json:"index_wrong,omitempty"` // how index and log differ; the next start rebuilds the index
	Bad        []BadRecord `json:"bad"`                   // the known bad records
	MoreBad    uint64      `json:"more_bad,omitempty"`    // number of bad records not listed in Bad
}

// BadRecord is a record whose reads fail with Corrupt.
type BadRecord struct {
	Segment uint64    `json:"segment"`
	Offset  uint32    `json:"offset"`            // 0 means that the whole segment is bad
	ID      string    `json:"id,omitempty"`      // ID of the object or chunk; empty if unknown
	Version string    `json:"version,omitempty"` // empty if unknown
	Seen    time.Time `json:"seen"`              // when it was first found
}
