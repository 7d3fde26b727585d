package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/container-storage-interface/spec/lib/go/csi"

	"github.com/foci-store/foci/internal/base/display"
)

const volumesPath = "/api/v1/persistentvolumes"

type claim struct {
	Metadata metadata
	Spec     struct {
		StorageClassName, VolumeName string
		AccessModes                  []string
		Resources                    struct{ Requests struct{ Storage string } }
	}
}

type volume struct {
	Metadata metadata
	Spec     struct {
		AccessModes, MountOptions     []string
		PersistentVolumeReclaimPolicy string
		CSI                           struct {
			Driver, VolumeHandle string
			ReadOnly             bool
		}
	}
	Status struct{ Phase string }
}

// syncVolumes creates the volumes of new claims, and deletes the volumes that have lost their claims.
func (c *controller) syncVolumes(ctx context.Context) error {
	var claims struct{ Items []claim }
	var volumes struct{ Items []volume }
	failure := errors.Join(c.api.Do(ctx, "GET", "/api/v1/persistentvolumeclaims", nil, &claims), c.api.Do(ctx, "GET", volumesPath, nil, &volumes))
	for _, q := range claims.Items {
		if q.Spec.VolumeName == "" && q.Metadata.Annotations["volume.kubernetes.io/storage-provisioner"] == c.driver {
			failure = errors.Join(failure, c.provision(ctx, &q))
		}
	}
	for _, v := range volumes.Items {
		if v.Spec.CSI.Driver == c.driver && v.Status.Phase == "Released" && v.Spec.PersistentVolumeReclaimPolicy == "Delete" {
			failure = errors.Join(failure, c.delete(ctx, &v))
		}
	}
	return failure
}

func (c *controller) provision(ctx context.Context, q *claim) error {
	var class struct {
		ReclaimPolicy string
		Parameters    map[string]string
		MountOptions  []string
	}
	if err := c.api.Do(ctx, "GET", "/apis/storage.k8s.io/v1/storageclasses/"+q.Spec.StorageClassName, nil, &class); err != nil {
		return err
	}
	var size display.Size
	if err := size.Set(q.Spec.Resources.Requests.Storage + "B"); err != nil {
		return err
	}
	name := "pvc-" + q.Metadata.UID
	r, err := c.CreateVolume(ctx, &csi.CreateVolumeRequest{
		Name: name, Parameters: class.Parameters, CapacityRange: &csi.CapacityRange{RequiredBytes: int64(size)},
		VolumeCapabilities: []*csi.VolumeCapability{capabilityOf(q.Spec.AccessModes, class.MountOptions)},
	})
	if err != nil {
		return err
	}
	return c.api.Do(ctx, "POST", volumesPath, object{
		"metadata": object{"name": name, "annotations": object{"pv.kubernetes.io/provisioned-by": c.driver}},
		"spec": object{
			"storageClassName": q.Spec.StorageClassName, "accessModes": q.Spec.AccessModes, "mountOptions": class.MountOptions,
			"persistentVolumeReclaimPolicy": class.ReclaimPolicy,
			"capacity":                      object{"storage": fmt.Sprint(r.Volume.CapacityBytes)},
			"claimRef":                      object{"namespace": q.Metadata.Namespace, "name": q.Metadata.Name, "uid": q.Metadata.UID},
			"csi":                           object{"driver": c.driver, "volumeHandle": r.Volume.VolumeId, "fsType": c.fsType},
		},
	}, nil)
}

func (c *controller) delete(ctx context.Context, v *volume) error {
	if _, err := c.DeleteVolume(ctx, &csi.DeleteVolumeRequest{VolumeId: v.Spec.CSI.VolumeHandle}); err != nil {
		return err
	}
	return c.api.Do(ctx, "DELETE", volumesPath+"/"+v.Metadata.Name, nil, nil)
}
