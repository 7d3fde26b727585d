package driver

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"github.com/moby/sys/mountinfo"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/foci-store/foci/csi/internal/grant"
	"github.com/foci-store/foci/csi/internal/mounter"
	"github.com/foci-store/foci/csi/internal/serial"
	"github.com/foci-store/foci/internal/cli/mounting"
)

// Node is the CSI node service. It finds its mounts in the kernel's mount table.
type Node struct {
	csi.UnimplementedNodeServer
	Name    string // Name is the name of the Kubernetes node.
	Key     *grant.NodeKey
	Mounter mounter.Client
	// Connection holds the flags of foci mount that name the cluster.
	Connection []string
	// Root is the directory that contains all mount points, without symbolic links.
	Root string
	// Driver is the name of the driver, which is a part of the kubelet's staging paths.
	Driver       string
	Publications Publications

	runner serial.Runner
}

// NodeGetCapabilities lists the supported calls.
func (n *Node) NodeGetCapabilities(context.Context, *csi.NodeGetCapabilitiesRequest) (*csi.NodeGetCapabilitiesResponse, error) {
	var response csi.NodeGetCapabilitiesResponse
	for _, t := range []csi.NodeServiceCapability_RPC_Type{
		csi.NodeServiceCapability_RPC_STAGE_UNSTAGE_VOLUME, csi.NodeServiceCapability_RPC_GET_VOLUME_STATS, csi.NodeServiceCapability_RPC_GET_VOLUME_HEALTH,
	} {
		rpc := &csi.NodeServiceCapability_Rpc{Rpc: &csi.NodeServiceCapability_RPC{Type: t}}
		response.Capabilities = append(response.Capabilities, &csi.NodeServiceCapability{Type: rpc})
	}
	return &response, nil
}

// NodeGetInfo returns the node's ID, which contains its public key.
func (n *Node) NodeGetInfo(context.Context, *csi.NodeGetInfoRequest) (*csi.NodeGetInfoResponse, error) {
	return &csi.NodeGetInfoResponse{NodeId: n.Key.NodeID(n.Name)}, nil
}

// resolve returns the path under which the mount table lists a mount point. It does not access the mount point, and
// therefore never follows a link there.
func (n *Node) resolve(field, dir string) (string, error) {
	if err := required(field, dir); err != nil {
		return "", err
	}
	dir = filepath.Clean(dir)
	parent, err := filepath.EvalSymlinks(filepath.Dir(dir))
	if errors.Is(err, fs.ErrNotExist) {
		parent, err = filepath.Dir(dir), nil // Nothing is mounted there, and nothing can be.
	}
	resolved := filepath.Join(parent, filepath.Base(dir))
	if err == nil && !strings.HasPrefix(resolved, strings.TrimSuffix(n.Root, "/")+"/") {
		err = invalid("the %s %.200q is outside %s: set the chart's value kubeletDir to the kubelet's directory", field, dir, n.Root)
	}
	return resolved, err
}

// sourceOf returns the name of a volume in the mount table.
func sourceOf(volumeID string) string { return path.Clean(volumeID) }

// exclusively runs op when no other operation on the volume is running.
func (n *Node) exclusively(ctx context.Context, volumeID string, op func(context.Context) error) error {
	return n.runner.Do(ctx, "volume "+sourceOf(volumeID), op)
}

// mountAt returns the volume's mount at dir, or nil if dir has no mount. It fails if dir has another mount.
func mountAt(volumeID, dir string) (*mountinfo.Info, mounter.Table, error) {
	table, err := mounter.ReadTable()
	m := table.At(dir)
	if m != nil && (m.FSType != mounter.FSType || m.Source != sourceOf(volumeID)) {
		return nil, nil, status.Errorf(codes.AlreadyExists, "%s has a mount of %.80q, not of the volume %.80q", dir, m.Source, volumeID)
	}
	return m, table, err
}

// stageRequest holds the fields that the requests to stage and to publish have in common.
type stageRequest interface {
	GetVolumeId() string
	GetStagingTargetPath() string
	GetVolumeCapability() *csi.VolumeCapability
	GetVolumeContext() map[string]string
	GetPublishContext() map[string]string
}

// staging is a validated stageRequest.
type staging struct {
	dir     string
	options mountOptions
	mount   mounter.Mount
}

func (n *Node) parseStaging(q stageRequest) (s staging, err error) {
	id, published := q.GetVolumeId(), q.GetPublishContext()
	s.options, err = parseCapability(q.GetVolumeCapability())
	if err = cmp.Or(required("volume ID", id), err, checkVolumeContext(q.GetVolumeContext())); err != nil {
		return s, err
	}
	if s.dir, err = n.resolve("staging path", q.GetStagingTargetPath()); err != nil {
		return s, err
	}
	if _, _, err := mounting.ParseSource(id); err != nil {
		return s, err
	}
	credential, err := n.Key.Open(id, published[grantKey])
	if err != nil {
		return s, status.Error(codes.PermissionDenied, err.Error())
	}
	s.options.readOnly = s.options.readOnly || published[readOnlyKey] == "true"
	s.mount = mounter.Mount{Source: sourceOf(id), Flags: s.options.processFlags(), Connection: n.Connection, Credential: credential}
	return s, nil
}

// stage makes sure that the volume has a live mount at its staging path.
func (n *Node) stage(ctx context.Context, s *staging) error {
	if info, err := lstatUnmounted(s.dir); err != nil || info != nil && !info.IsDir() {
		return invalid("the staging path %s is not a directory", s.dir)
	}
	return n.Mounter.Mount(ctx, s.dir, s.mount)
}

// lstatUnmounted is like os.Lstat, but returns nil for a mount point, which may be dead or may wait for a quorum.
func lstatUnmounted(dir string) (fs.FileInfo, error) {
	if table, err := mounter.ReadTable(); err != nil || table.At(dir) != nil {
		return nil, err
	}
	return os.Lstat(dir)
}

// NodeStageVolume asks the mount service to mount the volume. All pods of the node share that mount.
func (n *Node) NodeStageVolume(ctx context.Context, q *csi.NodeStageVolumeRequest) (*csi.NodeStageVolumeResponse, error) {
	s, err := n.parseStaging(q)
	if err != nil {
		return nil, err
	}
	return &csi.NodeStageVolumeResponse{}, n.exclusively(ctx, q.VolumeId, func(ctx context.Context) error { return n.stage(ctx, &s) })
}

// NodeUnstageVolume ends the volume's mount process after it has stored its changes, or removes a dead mount.
func (n *Node) NodeUnstageVolume(ctx context.Context, q *csi.NodeUnstageVolumeRequest) (*csi.NodeUnstageVolumeResponse, error) {
	dir, err := n.resolve("staging path", q.StagingTargetPath)
	if err = cmp.Or(required("volume ID", q.VolumeId), err); err != nil {
		return nil, err
	}
	return &csi.NodeUnstageVolumeResponse{}, n.exclusively(ctx, q.VolumeId, func(ctx context.Context) error {
		staged, table, err := mountAt(q.VolumeId, dir)
		switch {
		case status.Code(err) == codes.AlreadyExists: // The volume is not staged here, and the other mount stays.
			return nil
		case err != nil:
			return err
		case staged == nil: // An earlier call has removed the mount point, and the process may still be storing its changes.
			return n.Mounter.Unmount(ctx, dir)
		case mounter.IsDead(mounter.Probe(dir)): // This case does not need the mount service, which may have died too.
			return mounter.RemoveIfDead(dir)
		}
		for _, m := range table {
			if mounter.SameProcess(m, staged) && m.Mountpoint != dir && strings.HasPrefix(m.Mountpoint, n.Root) {
				return status.Errorf(codes.FailedPrecondition, "the volume is still published at %s", m.Mountpoint)
			}
		}
		return n.Mounter.Unmount(ctx, dir)
	})
}
