package destination

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/reserved"
)

// recordName returns the name of the object that stores a destination.
func recordName(name string) foci.Name { return reserved.Name(reserved.Destinations, name) }
