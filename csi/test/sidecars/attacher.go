package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/container-storage-interface/spec/lib/go/csi"
)

const (
	attachmentsPath = "/apis/storage.k8s.io/v1/volumeattachments"
	// nodeIDAnnotation saves the node's ID for detaching the volume, because the driver may be gone from the node by
	// then.
	nodeIDAnnotation = "csi.alpha.kubernetes.io/node-id"
)

type attachment struct {
	Metadata metadata
	Spec     struct {
		Attacher, NodeName string
		Source             struct{ PersistentVolumeName string }
	}
	Status struct{ Attached bool }
}

// syncAttachments attaches the volumes of new VolumeAttachments, and detaches the volumes of deleted VolumeAttachments.
func (c *controller) syncAttachments(ctx context.Context) error {
	var all struct{ Items []attachment }
	failure := c.api.Do(ctx, "GET", attachmentsPath, nil, &all)
	for _, a := range all.Items {
		step := c.attach
		if a.Metadata.DeletionTimestamp != "" {
			step = c.detach
		} else if a.Status.Attached {
			continue
		}
		if a.Spec.Attacher != c.driver {
			continue
		}
		var v volume
		err := c.api.Do(ctx, "GET", volumesPath+"/"+a.Spec.Source.PersistentVolumeName, nil, &v)
		if err == nil {
			err = step(ctx, &a, &v)
		}
		failure = errors.Join(failure, err)
	}
	return failure
}

func (c *controller) attach(ctx context.Context, a *attachment, v *volume) error {
	nodeID, err := c.nodeID(ctx, a.Spec.NodeName)
	if err != nil {
		return err
	}
	path := attachmentsPath + "/" + a.Metadata.Name
	held := object{"finalizers": []string{"foci.invalid/attacher"}, "annotations": object{nodeIDAnnotation: nodeID}}
	if err := c.api.Do(ctx, "PATCH", path, object{"metadata": held}, nil); err != nil {
		return err
	}
	r, err := c.ControllerPublishVolume(ctx, &csi.ControllerPublishVolumeRequest{
		VolumeId: v.Spec.CSI.VolumeHandle, NodeId: nodeID, Readonly: v.Spec.CSI.ReadOnly,
		VolumeCapability: capabilityOf(v.Spec.AccessModes, v.Spec.MountOptions),
	})
	if err != nil {
		return err
	}
	return c.api.Do(ctx, "PATCH", path+"/status", object{"status": object{"attached": true, "attachmentMetadata": r.PublishContext}}, nil)
}

func (c *controller) detach(ctx context.Context, a *attachment, v *volume) error {
	q := &csi.ControllerUnpublishVolumeRequest{VolumeId: v.Spec.CSI.VolumeHandle, NodeId: a.Metadata.Annotations[nodeIDAnnotation]}
	if _, err := c.ControllerUnpublishVolume(ctx, q); err != nil {
		return err
	}
	return c.api.Do(ctx, "PATCH", attachmentsPath+"/"+a.Metadata.Name, object{"metadata": object{"finalizers": nil}}, nil)
}

func (c *controller) nodeID(ctx context.Context, name string) (string, error) {
	var node struct {
		Spec struct {
			Drivers []struct{ Name, NodeID string }
		}
	}
	if err := c.api.Do(ctx, "GET", "/apis/storage.k8s.io/v1/csinodes/"+name, nil, &node); err != nil {
		return "", err
	}
	for _, d := range node.Spec.Drivers {
		if d.Name == c.driver {
			return d.NodeID, nil
		}
	}
	return "", fmt.Errorf("the driver is not registered on %s", name)
}
