package status

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/transport/probe"
)

// Paths are how a process is set to reach others, and what came of an attempt to reach each
// address that it could use.
type Paths struct {
	Tables  []foci.Table                `json:"tables"`            // that it uses
	Classes map[foci.Class][]foci.Table `json:"classes,omitempty"` // the tables that classes are set to prefer, best first
	Probes  []probe.Result              `json:"probes"`
}
