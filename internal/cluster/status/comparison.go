package status

import (
	"time"

	"github.com/foci-store/foci"
)

// Comparison is the anti-entropy status between one backend and a backend of
// another group.
type Comparison struct {
	Backend   foci.BackendID `json:"backend"`
	Group     foci.Group     `json:"group"`
	With      foci.BackendID `json:"with"`
	WithGroup foci.Group     `json:"with_group"`
	WithNode  string         `json:"with_node"`

	Asked    bool      `json:"asked"`           // a requested comparison has not finished
	Ended    time.Time `json:"ended,omitzero"`  // when the last comparison finished or failed; zero if none since node start
	Equal    time.Time `json:"equal,omitzero"`  // when a comparison last found no lasting difference; zero if none since node start
	Differ   int       `json:"differ"`          // objects in the last comparison that differed for longer than a write takes
	More     bool      `json:"more"`            // more objects differed than Differ counts
	Repaired uint64    `json:"repaired"`        // objects repaired since node start
	Error    string    `json:"error,omitempty"` // why the last comparison, or one of its repairs, failed
}
