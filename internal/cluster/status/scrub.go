package status

import (
	"time"

	"github.com/foci-store/foci"
)

// Scrub is the scrub of one backend: whether all its records are what was stored.
type Scrub struct {
	Backend foci.BackendID `json:"backend"`
	Group   foci.Group     `json:"group"`
	Dir     string         `json:"dir"`
	Error   string         `json:"error,omitempty"` // why it does not scrub; empty: it does

	Pass    uint64    `json:"pass"`              // number of the pass under way, or of the last one; 0: there was none
	Phase   string    `json:"phase"`             // idle, log or index: what is read now
	Asked   bool      `json:"asked"`             // a pass was asked for, and has not ended
	Began   time.Time `json:"began,omitzero"`    // when the pass did
	Ended   time.Time `json:"ended,omitzero"`    // when the last whole pass did; zero: there was none
	Next    time.Time `json:"next,omitzero"`     // when the next pass begins by itself; zero: one is under way, or never
	Done    int64     `json:"done_bytes"`        // of the log: read by the pass
	Total   int64     `json:"total_bytes"`       // of the log when the pass began
	Records uint64    `json:"records"`           // verified by the pass
	Found   uint64    `json:"found"`             // of these: bad
	Limit   int64     `json:"limit_bytes_per_s"` // of what it reads
	Late    bool      `json:"late"`              // the limit is too low for the period

	IndexWrong string      `json:"index_wrong,omitempty"` // how index and log differ; the next start rebuilds the index
	Bad        []BadRecord `json:"bad"`                   // the known bad records
	MoreBad    uint64      `json:"more_bad,omitempty"`    // that are not listed
}

// BadRecord is a record that answers Corrupt.
type BadRecord struct {
	Segment uint64    `json:"segment"`
	Offset  uint32    `json:"offset"`            // 0: the whole segment
	ID      string    `json:"id,omitempty"`      // of the object or chunk; empty: unknown
	Version string    `json:"version,omitempty"` // empty: unknown
	Seen    time.Time `json:"seen"`              // when it was first found
}
