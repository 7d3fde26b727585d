package node

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/transport/mesh"
)

// referenced refuses to say whether an upload is unreferenced, so that no collector frees its chunks.
func (rs *replicaService) referenced(in *mesh.Incoming, _ *wire.Referenced) {
	in.Fail(foci.Errorf(foci.NotReady, "this node does not check references to uploads"))
}
