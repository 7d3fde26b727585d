package node

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/protocol/feature"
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

// predatesExports reports whether the requester's layout shows an export as an ordinary bucket.
func predatesExports(in *mesh.Incoming) bool {
	return feature.OfPeer(in.From.Protocol) < feature.Autonomy
}

// checkOldExportUse refuses a listing or a version query for an export from an older release, which would take the export
// for an empty bucket. The error has the kind Denied, because such a client reports any other refusal as an outage.
//
// Load the layout after the request's epoch has been validated.
func checkOldExportUse(in *mesh.Incoming, l *layout.Snapshot, bucket string) error {
	if !predatesExports(in) || l.Buckets[bucket].Export == nil {
		return nil
	}
	return &foci.Error{
		Kind: foci.Denied, Msg: "bucket " + bucket + " is a read-only export of a file system, which this client's release cannot use",
		Fix: "read it through an S3 gateway of release " + feature.Autonomy.Info().Release + " or later",
	}
}
