package node

import (
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/transport/mesh"
)

func (rs *replicaService) objectLock(in *mesh.Incoming, m *wire.ObjectLock) {
	in.Fail(wire.NoObjectLockError(m.Name.Bucket))
}
