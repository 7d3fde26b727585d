package status

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/latency"
)

// Served counts the peer requests of one class that a process has served since
// it started.
type Served struct {
	Class  foci.Class     `json:"class"`
	Done   uint64         `json:"done"`
	Failed uint64         `json:"failed"` // answered with an error
	Took   latency.Counts `json:"took"`
}
