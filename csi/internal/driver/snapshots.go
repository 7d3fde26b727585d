package driver

import (
	"cmp"
	"context"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/csi/internal/provision"
)

func describeSnapshot(s *provision.Snapshot) *csi.Snapshot {
	return &csi.Snapshot{SnapshotId: s.ID, SourceVolumeId: s.Volume, SizeBytes: s.Size, CreationTime: timestamppb.New(s.Created), ReadyToUse: true}
}

// CreateSnapshot takes a snapshot of the volume's file system. The snapshot is usable at once.
func (c *Controller) CreateSnapshot(ctx context.Context, q *csi.CreateSnapshotRequest) (*csi.CreateSnapshotResponse, error) {
	if err := cmp.Or(required("name", q.Name), required("source volume ID", q.SourceVolumeId), refuseTopology(q.AccessibilityRequirements)); err != nil {
		return nil, err
	}
	if len(q.Parameters) > 0 {
		return nil, invalid("snapshots have no parameters: remove them from the VolumeSnapshotClass")
	}
	s, err := c.Store.CreateSnapshot(ctx, q.Name, q.SourceVolumeId)
	return &csi.CreateSnapshotResponse{Snapshot: describeSnapshot(&s)}, err
}

// DeleteSnapshot deletes a snapshot that the driver has created.
func (c *Controller) DeleteSnapshot(ctx context.Context, q *csi.DeleteSnapshotRequest) (*csi.DeleteSnapshotResponse, error) {
	if err := required("snapshot ID", q.SnapshotId); err != nil {
		return nil, err
	}
	return &csi.DeleteSnapshotResponse{}, c.Store.DeleteSnapshot(ctx, q.SnapshotId)
}

// GetSnapshot describes one snapshot.
func (c *Controller) GetSnapshot(ctx context.Context, q *csi.GetSnapshotRequest) (*csi.GetSnapshotResponse, error) {
	if err := required("snapshot ID", q.SnapshotId); err != nil {
		return nil, err
	}
	s, err := c.Store.Snapshot(ctx, q.SnapshotId)
	return &csi.GetSnapshotResponse{Snapshot: describeSnapshot(&s)}, err
}

// ListSnapshots lists the snapshots that match the request, including those of deleted volumes.
func (c *Controller) ListSnapshots(ctx context.Context, q *csi.ListSnapshotsRequest) (*csi.ListSnapshotsResponse, error) {
	var response csi.ListSnapshotsResponse
	var found []provision.Snapshot
	var err error
	if q.SnapshotId == "" {
		found, response.NextToken, err = c.Store.Snapshots(ctx, q.SourceVolumeId, q.StartingToken, int(q.MaxEntries))
	} else if s, failure := c.Store.Snapshot(ctx, q.SnapshotId); failure == nil && cmp.Or(q.SourceVolumeId, s.Volume) == s.Volume {
		found = append(found, s)
	} else if foci.KindOf(failure) != foci.NotFound {
		err = failure
	}
	for i := range found {
		response.Entries = append(response.Entries, &csi.ListSnapshotsResponse_Entry{Snapshot: describeSnapshot(&found[i])})
	}
	return &response, err
}
