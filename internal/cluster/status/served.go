package status

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/latency"
)

// Served are the requests of one class that a process has answered to its peers since its
// start.
type Served struct {
	Class  foci.Class     `json:"class"`
	Done   uint64         `json:"done"`
	Failed uint64         `json:"failed"` // answered with an error
	Took   latency.Counts `json:"took"`
}
