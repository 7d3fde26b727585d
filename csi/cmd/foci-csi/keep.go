//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci/csi/internal/kubeapi"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/protocol/wire"
)

const (
	// Kubernetes counts a pod as updated if its generationLabel equals the DaemonSet's generationAnnotation. The label
	// controller-revision-hash still identifies the template that the pod was created from.
	generationLabel      = "pod-template-generation"
	generationAnnotation = "deprecated.daemonset.template.generation"
	// protocolLabel holds the protocol of a mounter's image. Charts before 0.9.0 do not set the label.
	protocolLabel = "foci-store.github.io/protocol"

	// keepPatience is how long keep-mounters repeats its attempts, and keepInterval is the pause between two attempts.
	keepPatience = 2 * time.Minute
	keepInterval = time.Second
)

func keepMountersCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "keep-mounters NAMESPACE DAEMONSET", Args: cobra.ExactArgs(2),
		Short: "Mark the running mounter pods as updated for helm upgrade --wait, and delete those of another protocol",
	}
	protocol := c.Flags().Int("protocol", wire.Protocol, "protocol that the chart expects of the image")
	c.RunE = func(c *cobra.Command, args []string) error {
		if *protocol != wire.Protocol { // The mounters' protocolLabel would be wrong.
			return fmt.Errorf("the chart is made for protocol %d, but the image speaks protocol %d (use the chart and the image of the same release)",
				*protocol, wire.Protocol)
		}
		api, err := kubeapi.InPod()
		if err != nil {
			return err
		}
		for start := time.Now(); ; {
			err := keepMounters(c.Context(), api, args[0], args[1])
			if err == nil {
				return nil
			}
			if time.Since(start) > keepPatience || !wait.For(c.Context(), keepInterval) {
				return fmt.Errorf("cannot mark the mounter pods: %w (the mounts keep running; upgrade with mounter.markUpdated=false and --wait=legacy)", err)
			}
		}
	}
	return c
}

// objectMeta has the fields of a Kubernetes object's metadata that keepMounters reads.
type objectMeta struct {
	Name, UID           string
	Generation          int64
	Labels, Annotations map[string]string
	OwnerReferences     []struct{ UID string }
}

type daemonSet struct {
	Metadata objectMeta
	Spec     struct {
		Selector struct{ MatchLabels map[string]string }
		Template struct{ Metadata objectMeta }
	}
	Status struct{ ObservedGeneration int64 }
}

// keepMounters labels the pods of a DaemonSet with the generation of its present template. Helm 4 waits until all pods of
// a DaemonSet count as updated, even if the strategy is OnDelete.
//
// If a pod speaks another protocol than the template's image, keepMounters deletes the pod instead. The pod's mounts
// then store their changes and exit, which would be impossible after the Foci cluster is upgraded. The node service
// mounts the volumes again when the cluster speaks the new protocol.
func keepMounters(ctx context.Context, api *kubeapi.Client, namespace, name string) error {
	var set daemonSet
	if err := api.Do(ctx, http.MethodGet, "/apis/apps/v1/namespaces/"+namespace+"/daemonsets/"+name, nil, &set); err != nil {
		return err
	}
	generation := set.Metadata.Annotations[generationAnnotation]
	if generation == "" {
		return fmt.Errorf("the DaemonSet %s lacks the annotation %s", name, generationAnnotation)
	}
	if set.Status.ObservedGeneration < set.Metadata.Generation { // The controller may still create pods from the old template.
		return fmt.Errorf("the controller of the DaemonSet %s has not seen the change", name)
	}
	var selector []string
	for key, value := range set.Spec.Selector.MatchLabels {
		selector = append(selector, key+"="+value)
	}
	var pods struct {
		Items []struct{ Metadata objectMeta }
	}
	podsPath := "/api/v1/namespaces/" + namespace + "/pods"
	if err := api.Do(ctx, http.MethodGet, podsPath+"?labelSelector="+url.QueryEscape(strings.Join(selector, ",")), nil, &pods); err != nil {
		return err
	}
	patch := map[string]any{"metadata": map[string]any{"labels": map[string]string{generationLabel: generation}}}
	for _, item := range pods.Items {
		pod := &item.Metadata
		owned := slices.Contains(pod.OwnerReferences, struct{ UID string }{set.Metadata.UID})
		var err error
		switch {
		case !owned:
		case pod.Labels[protocolLabel] != set.Spec.Template.Metadata.Labels[protocolLabel]:
			slog.Info("the pod is replaced, because it speaks another protocol", "pod", pod.Name)
			err = api.Do(ctx, http.MethodDelete, podsPath+"/"+pod.Name, nil, nil)
		case pod.Labels[generationLabel] != generation:
			slog.Info("the pod keeps its earlier template until it is deleted", "pod", pod.Name)
			err = api.Do(ctx, http.MethodPatch, podsPath+"/"+pod.Name, patch, nil)
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}
