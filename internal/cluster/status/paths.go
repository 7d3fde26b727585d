package status

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/transport/probe"
)

// Paths holds the route table preferences of a process and the result of
// probing each address that it could use.
type Paths struct {
	Tables  []foci.Table                `json:"tables"`            // route tables in use
	Classes map[foci.Class][]foci.Table `json:"classes,omitempty"` // the preferred route tables configured for each class, best first
	Probes  []probe.Result              `json:"probes"`
}
