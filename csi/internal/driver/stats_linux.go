package driver

import (
	"cmp"
	"context"
	"errors"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"github.com/moby/sys/mountinfo"
	"golang.org/x/sys/unix"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/csi/internal/mounter"
	"github.com/foci-store/foci/csi/internal/serial"
)

const deadMountRemedy = "the volume's mount process has died: if the node service's log shows no new mount, delete the volume's pods on this node"

// statfs fails with NotFound unless the volume is mounted at dir. A mount that does not respond blocks only one goroutine.
func (n *Node) statfs(ctx context.Context, volumeID, dir string) (unix.Statfs_t, error) {
	return serial.Do(ctx, &n.runner, "statistics of "+dir, func(context.Context) (st unix.Statfs_t, err error) {
		var mounted *mountinfo.Info
		resolved, err := n.resolve("volume path", dir)
		if err == nil {
			mounted, _, err = mountAt(volumeID, resolved)
		}
		if _, refused := status.FromError(err); !refused {
			return st, err
		}
		if mounted == nil {
			return st, foci.Errorf(foci.NotFound, "the volume %.80q is not mounted at %.200q", volumeID, dir)
		}
		return st, unix.Statfs(resolved, &st)
	})
}

// NodeGetVolumeStats reports the bytes and the inodes of a mounted volume.
func (n *Node) NodeGetVolumeStats(ctx context.Context, q *csi.NodeGetVolumeStatsRequest) (*csi.NodeGetVolumeStatsResponse, error) {
	if err := cmp.Or(required("volume ID", q.VolumeId), required("volume path", q.VolumePath)); err != nil {
		return nil, err
	}
	st, err := n.statfs(ctx, q.VolumeId, q.VolumePath)
	if mounter.IsDead(err) {
		return nil, status.Error(codes.Internal, deadMountRemedy)
	}
	block := int64(st.Frsize)
	return &csi.NodeGetVolumeStatsResponse{Usage: []*csi.VolumeUsage{
		{Unit: csi.VolumeUsage_BYTES, Total: int64(st.Blocks) * block, Available: int64(st.Bavail) * block, Used: int64(st.Blocks-st.Bfree) * block},
		{Unit: csi.VolumeUsage_INODES, Total: int64(st.Files), Available: int64(st.Ffree), Used: int64(st.Files - st.Ffree)},
	}}, err
}

// NodeGetVolumeHealth reports the mounts of a volume that are dead or that fail.
func (n *Node) NodeGetVolumeHealth(ctx context.Context, q *csi.NodeGetVolumeHealthRequest) (*csi.NodeGetVolumeHealthResponse, error) {
	if err := required("volume ID", q.VolumeId); err != nil {
		return nil, err
	}
	table, err := mounter.ReadTable()
	if err != nil {
		return nil, err
	}
	dirs := []string{q.VolumePublishPath, q.StagingTargetPath}
	if cmp.Or(dirs...) == "" {
		for _, m := range table {
			if m.FSType == mounter.FSType && m.Source == sourceOf(q.VolumeId) {
				dirs = append(dirs, m.Mountpoint)
			}
		}
	}
	health := &csi.VolumeHealth{VolumeId: q.VolumeId}
	for _, dir := range dirs {
		_, err := n.statfs(ctx, q.VolumeId, dir)
		if err == nil || errors.Is(err, foci.NotFound) {
			continue
		}
		entry := &csi.VolumeHealth_VolumeHealthEntry{Status: csi.VolumeHealthErrorType_INACCESSIBLE, Reason: "MountFails", Message: err.Error()}
		if mounter.IsDead(err) {
			entry.Reason, entry.Message = "MountProcessDied", deadMountRemedy
		}
		health.HealthStatuses = append(health.HealthStatuses, entry)
		break
	}
	return &csi.NodeGetVolumeHealthResponse{VolumeHealth: health}, nil
}
