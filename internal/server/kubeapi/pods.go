package kubeapi

import (
	"context"
	"net/http"
	"net/url"
	"time"

	"github.com/foci-store/foci"
)

// Pod holds the metadata of a pod.
type Pod struct {
	Name    string            `json:"name"`
	UID     string            `json:"uid"`
	Labels  map[string]string `json:"labels"`
	Created time.Time         `json:"creationTimestamp"`
	// Deadline is the end of the grace period of a terminating pod. It is zero for any other pod.
	Deadline     time.Time `json:"deletionTimestamp"`
	GraceSeconds int64     `json:"deletionGracePeriodSeconds"`
}

// IsTerminating reports whether the pod's deletion has been requested.
func (p *Pod) IsTerminating() bool { return !p.Deadline.IsZero() }

// Deleted returns when the deletion of a terminating pod was requested.
func (p *Pod) Deleted() time.Time {
	return p.Deadline.Add(-time.Duration(p.GraceSeconds) * time.Second)
}

// Pods lists the pods that match a label selector.
func (c *Client) Pods(ctx context.Context, selector string) ([]Pod, error) {
	return listMetadata[Pod](ctx, c, "pods", url.Values{"labelSelector": {selector}, "limit": {"50"}})
}

// listMetadata returns the metadata of a kind's objects, from all pages.
func listMetadata[T any](ctx context.Context, c *Client, kind string, query url.Values) (all []T, _ error) {
	for next := ""; ; {
		var page struct {
			Metadata struct {
				Continue string `json:"continue"`
			} `json:"metadata"`
			Items []struct {
				Metadata T `json:"metadata"`
			} `json:"items"`
		}
		query.Set("continue", next)
		q := request{
			method: http.MethodGet, path: c.path("/api/v1", kind+"?"+query.Encode()),
			accept: "application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1",
		}
		if err := c.call(ctx, q, &page); err != nil {
			return nil, err
		}
		for _, item := range page.Items {
			all = append(all, item.Metadata)
		}
		if next = page.Metadata.Continue; next == "" {
			return all, nil
		}
	}
}

// DeletePod requests the deletion of a pod. It succeeds if the pod is gone, and never deletes a replacement pod that
// has the same name.
func (c *Client) DeletePod(ctx context.Context, p Pod) error {
	q := request{
		method: http.MethodDelete, path: c.path("/api/v1", "pods/"+url.PathEscape(p.Name)), contentType: "application/json",
		body: map[string]any{"preconditions": map[string]string{"uid": p.UID}},
	}
	err := c.call(ctx, q, new(struct{}))
	if kind := foci.KindOf(err); kind == foci.NotFound || kind == foci.Conflict {
		return nil
	}
	return err
}
