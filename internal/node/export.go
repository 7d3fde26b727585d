package node

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/transport/mesh"
)

// checkExportWrite refuses a record for an export. Only a storage node may send a repair, so that the replicas
// converge on an unacknowledged write from before the export existed.
func checkExportWrite(in *mesh.Incoming, l *layout.Snapshot, m *wire.Store) error {
	if !m.ChangesObject() && in.From.Role == foci.RoleData {
		return nil
	}
	return l.RefuseExport(m.Record.Name.Bucket)
}
