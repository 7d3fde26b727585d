package status

import (
	"time"

	"github.com/foci-store/foci"
)

// Comparison is how the replicas of one backend compare with those of a backend of
// another group (anti-entropy).
type Comparison struct {
	Backend   foci.BackendID `json:"backend"`
	Group     foci.Group     `json:"group"`
	With      foci.BackendID `json:"with"`
	WithGroup foci.Group     `json:"with_group"`
	WithNode  string         `json:"with_node"`

	Asked    bool      `json:"asked"`           // a comparison was asked for, and has not ended
	Ended    time.Time `json:"ended,omitzero"`  // when the last comparison did, or failed; zero: there was none since the start
	Equal    time.Time `json:"equal,omitzero"`  // when nothing differed for longer than a write takes; zero: not since the start
	Differ   int       `json:"differ"`          // objects that differed in the last comparison for longer than that
	More     bool      `json:"more"`            // there were more than those
	Repaired uint64    `json:"repaired"`        // objects, since the start
	Error    string    `json:"error,omitempty"` // why the last comparison, or one of its repairs, failed
}
