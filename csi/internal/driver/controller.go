package driver

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"slices"
	"strconv"

	"github.com/container-storage-interface/spec/lib/go/csi"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/csi/internal/grant"
	"github.com/foci-store/foci/csi/internal/provision"
	"github.com/foci-store/foci/internal/cli/mounting"
	"github.com/foci-store/foci/internal/transport/auth"
)

// Controller is the CSI controller service.
type Controller struct {
	csi.UnimplementedControllerServer
	Store *provision.Store
	// Authority returns the current signer of credentials. It is called for each grant, so grants follow a key rotation.
	Authority func() (*auth.Authority, error)
	// Static lists the existing file systems that persistent volumes may name.
	Static []string

	attachments attachments
}

// ControllerGetCapabilities lists the supported calls.
func (c *Controller) ControllerGetCapabilities(context.Context, *csi.ControllerGetCapabilitiesRequest) (*csi.ControllerGetCapabilitiesResponse, error) {
	var response csi.ControllerGetCapabilitiesResponse
	for _, t := range []csi.ControllerServiceCapability_RPC_Type{
		csi.ControllerServiceCapability_RPC_CREATE_DELETE_VOLUME, csi.ControllerServiceCapability_RPC_PUBLISH_UNPUBLISH_VOLUME,
		csi.ControllerServiceCapability_RPC_LIST_VOLUMES, csi.ControllerServiceCapability_RPC_CLONE_VOLUME,
		csi.ControllerServiceCapability_RPC_EXPAND_VOLUME, csi.ControllerServiceCapability_RPC_CREATE_DELETE_SNAPSHOT,
		csi.ControllerServiceCapability_RPC_LIST_SNAPSHOTS, csi.ControllerServiceCapability_RPC_GET_SNAPSHOT,
		// Without this capability, Kubernetes ignores the field readOnly of a PersistentVolume.
		csi.ControllerServiceCapability_RPC_PUBLISH_READONLY,
	} {
		rpc := &csi.ControllerServiceCapability_Rpc{Rpc: &csi.ControllerServiceCapability_RPC{Type: t}}
		response.Capabilities = append(response.Capabilities, &csi.ControllerServiceCapability{Type: rpc})
	}
	return &response, nil
}

// CreateVolume creates a file system with a quota, which is empty or is a copy of a snapshot or a volume.
func (c *Controller) CreateVolume(ctx context.Context, q *csi.CreateVolumeRequest) (*csi.CreateVolumeResponse, error) {
	if err := cmp.Or(required("name", q.Name), parseCapabilities(q.VolumeCapabilities), checkCapacityRange(q.CapacityRange), refuseTopology(q.AccessibilityRequirements)); err != nil {
		return nil, err
	}
	from := q.VolumeContentSource
	source := provision.Source{Snapshot: from.GetSnapshot().GetSnapshotId(), Volume: from.GetVolume().GetVolumeId()}
	switch {
	case from != nil && source == provision.Source{}:
		return nil, invalid("the content source names neither a snapshot nor a volume")
	case len(q.MutableParameters) > 0:
		return nil, invalid("volume attributes classes are not supported: remove volumeAttributesClassName from the claim")
	}
	v, err := c.Store.Create(ctx, provision.Request{
		Name: q.Name, Required: q.CapacityRange.GetRequiredBytes(), Limit: q.CapacityRange.GetLimitBytes(), Parameters: q.Parameters, Source: source,
	})
	return &csi.CreateVolumeResponse{Volume: describeVolume(&v)}, err
}

func refuseTopology(t *csi.TopologyRequirement) error {
	if len(t.GetRequisite())+len(t.GetPreferred()) > 0 {
		return invalid("topology requirements are not supported, because every node can mount every volume: remove allowedTopologies from the class")
	}
	return nil
}

func describeVolume(v *provision.Volume) *csi.Volume {
	d := &csi.Volume{VolumeId: v.ID, CapacityBytes: v.Capacity}
	switch {
	case v.Source.Snapshot != "":
		d.ContentSource = &csi.VolumeContentSource{Type: &csi.VolumeContentSource_Snapshot{Snapshot: &csi.VolumeContentSource_SnapshotSource{SnapshotId: v.Source.Snapshot}}}
	case v.Source.Volume != "":
		d.ContentSource = &csi.VolumeContentSource{Type: &csi.VolumeContentSource_Volume{Volume: &csi.VolumeContentSource_VolumeSource{VolumeId: v.Source.Volume}}}
	}
	return d
}

// DeleteVolume deletes a volume that the driver has created. Its snapshots stay usable.
func (c *Controller) DeleteVolume(ctx context.Context, q *csi.DeleteVolumeRequest) (*csi.DeleteVolumeResponse, error) {
	if err := required("volume ID", q.VolumeId); err != nil {
		return nil, err
	}
	return &csi.DeleteVolumeResponse{}, c.Store.Delete(ctx, q.VolumeId)
}

// ControllerExpandVolume raises the quota. Running mounts pick up the new quota, so the nodes need no CSI call.
func (c *Controller) ControllerExpandVolume(ctx context.Context, q *csi.ControllerExpandVolumeRequest) (*csi.ControllerExpandVolumeResponse, error) {
	if err := cmp.Or(required("volume ID", q.VolumeId), checkCapacityRange(q.CapacityRange)); err != nil {
		return nil, err
	}
	if q.CapacityRange == nil {
		return nil, invalid("the request has no capacity range")
	}
	if q.VolumeCapability != nil {
		if _, err := parseCapability(q.VolumeCapability); err != nil {
			return nil, err
		}
	}
	v, err := c.Store.Expand(ctx, q.VolumeId, q.CapacityRange.RequiredBytes, q.CapacityRange.LimitBytes)
	return &csi.ControllerExpandVolumeResponse{CapacityBytes: v.Capacity}, err
}

// ListVolumes lists the volumes that the driver has created.
func (c *Controller) ListVolumes(ctx context.Context, q *csi.ListVolumesRequest) (*csi.ListVolumesResponse, error) {
	volumes, next, err := c.Store.Volumes(ctx, q.StartingToken, int(q.MaxEntries))
	response := &csi.ListVolumesResponse{NextToken: next}
	for i := range volumes {
		response.Entries = append(response.Entries, &csi.ListVolumesResponse_Entry{Volume: describeVolume(&volumes[i])})
	}
	return response, err
}

// find returns the bucket of a volume that may be mounted. A static volume has no parameters.
func (c *Controller) find(ctx context.Context, id string) (bucket string, parameters map[string]string, err error) {
	bucket, _, err = mounting.ParseSource(id)
	if err != nil {
		return "", nil, &foci.Error{Kind: foci.NotFound, Msg: "the volume ID is malformed", Err: err, Fix: "set volumeHandle to NAME or NAME/PATH"}
	}
	if !slices.Contains(c.Static, bucket) {
		v, err := c.Store.Volume(ctx, id)
		if foci.KindOf(err) == foci.NotFound {
			return "", nil, &foci.Error{
				Kind: foci.NotFound, Where: "volume " + foci.Clip(id), Msg: "was deleted, or was not created by the driver",
				Fix: "to mount an existing file system, add its name to the chart's value staticFileSystems",
			}
		}
		if parameters = v.Parameters; err != nil {
			return "", nil, err
		}
	}
	return bucket, parameters, c.Store.CheckFileSystem(ctx, bucket)
}

// ValidateVolumeCapabilities confirms the request unless the volume cannot be used in that way.
func (c *Controller) ValidateVolumeCapabilities(ctx context.Context, q *csi.ValidateVolumeCapabilitiesRequest) (*csi.ValidateVolumeCapabilitiesResponse, error) {
	if err := required("volume ID", q.VolumeId); err != nil {
		return nil, err
	}
	if len(q.VolumeCapabilities) == 0 {
		return nil, invalid("the request has no volume capability")
	}
	_, parameters, err := c.find(ctx, q.VolumeId)
	if err != nil {
		return nil, err
	}
	if err := cmp.Or(parseCapabilities(q.VolumeCapabilities), checkVolumeContext(q.VolumeContext)); err != nil {
		return &csi.ValidateVolumeCapabilitiesResponse{Message: err.Error()}, nil
	}
	if len(q.MutableParameters) > 0 || len(q.Parameters) > 0 && !maps.Equal(q.Parameters, parameters) {
		return &csi.ValidateVolumeCapabilitiesResponse{Message: "the volume has other parameters"}, nil
	}
	return &csi.ValidateVolumeCapabilitiesResponse{Confirmed: &csi.ValidateVolumeCapabilitiesResponse_Confirmed{
		VolumeContext: q.VolumeContext, VolumeCapabilities: q.VolumeCapabilities, Parameters: q.Parameters,
	}}, nil
}

// ControllerPublishVolume grants a volume to a node. It stores nothing in the cluster.
func (c *Controller) ControllerPublishVolume(ctx context.Context, q *csi.ControllerPublishVolumeRequest) (*csi.ControllerPublishVolumeResponse, error) {
	o, err := parseCapability(q.VolumeCapability)
	if err = cmp.Or(required("volume ID", q.VolumeId), required("node ID", q.NodeId), err, checkVolumeContext(q.VolumeContext)); err != nil {
		return nil, err
	}
	node, err := grant.ParseNodeID(q.NodeId)
	if err != nil {
		return nil, err
	}
	bucket, _, err := c.find(ctx, q.VolumeId)
	if err != nil {
		return nil, err
	}
	ca, err := c.Authority()
	if err != nil {
		return nil, foci.Errorf(foci.Internal, "cannot sign the volume's credential: %w", err)
	}
	readOnly := o.readOnly || q.Readonly
	sealed, err := node.Issue(ca, q.VolumeId, bucket, readOnly)
	if err == nil {
		err = c.attachments.add(q.VolumeId, q.NodeId, readOnly)
	}
	if err != nil {
		return nil, err
	}
	slog.Info("granted a volume", "volume", q.VolumeId, "node", q.NodeId, "client", node.ClientName(bucket), "read_only", readOnly)
	return &csi.ControllerPublishVolumeResponse{PublishContext: map[string]string{grantKey: sealed, readOnlyKey: strconv.FormatBool(readOnly)}}, nil
}

// ControllerUnpublishVolume forgets a grant. Only foci revocation add revokes a credential.
func (c *Controller) ControllerUnpublishVolume(_ context.Context, q *csi.ControllerUnpublishVolumeRequest) (*csi.ControllerUnpublishVolumeResponse, error) {
	c.attachments.remove(q.VolumeId, q.NodeId)
	return &csi.ControllerUnpublishVolumeResponse{}, required("volume ID", q.VolumeId)
}
