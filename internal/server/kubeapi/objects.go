package kubeapi

import (
	"context"
	"net/http"
	"net/url"
	"slices"

	"github.com/foci-store/foci"
)

// metadata holds the fields of an object's metadata that this package uses.
type metadata struct {
	Name              string            `json:"name,omitempty"`
	ResourceVersion   string            `json:"resourceVersion,omitempty"`
	DeletionTimestamp string            `json:"deletionTimestamp,omitempty"`
	Labels            map[string]string `json:"labels,omitempty"`
}

// Secret is one version of a Kubernetes Secret.
type Secret struct {
	Metadata metadata          `json:"metadata"`
	Data     map[string][]byte `json:"data"`
}

func (c *Client) path(api, resource string) string {
	return api + "/namespaces/" + url.PathEscape(c.namespace) + "/" + resource
}

// OpenSecret reads a Secret. If the Secret does not exist, OpenSecret creates it without data.
//
// It creates the Secret with a server-side apply. Unlike a POST, that request names the Secret in its path, so a
// Role can limit the right to create Secrets to this name.
func (c *Client) OpenSecret(ctx context.Context, name string) (*Secret, error) {
	s, path := new(Secret), c.path("/api/v1", "secrets/"+url.PathEscape(name))
	if err := c.call(ctx, request{method: http.MethodGet, path: path}, s); foci.KindOf(err) != foci.NotFound {
		return s, err
	}
	empty := map[string]any{"apiVersion": "v1", "kind": "Secret", "type": "Opaque", "metadata": metadata{Name: name}}
	return s, c.call(ctx, request{method: http.MethodPatch, path: path + "?fieldManager=foci", contentType: "application/apply-patch+yaml", body: empty}, s)
}

// UpdateSecret sets some keys of a Secret. It fails with Conflict if the Secret has changed since it was read.
func (c *Client) UpdateSecret(ctx context.Context, read *Secret, data map[string][]byte) error {
	if read.Metadata.ResourceVersion == "" {
		return foci.Errorf(foci.Unreachable, "the Kubernetes API has returned a Secret without a version")
	}
	return c.call(ctx, request{
		method: http.MethodPatch, path: c.path("/api/v1", "secrets/"+url.PathEscape(read.Metadata.Name)), contentType: "application/merge-patch+json",
		body: Secret{metadata{ResourceVersion: read.Metadata.ResourceVersion}, data},
	}, new(Secret))
}

// statefulSet holds the fields of a StatefulSet that this package uses.
type statefulSet struct {
	Metadata metadata `json:"metadata"`
	Spec     struct {
		Replicas int `json:"replicas"`
		Template struct {
			Metadata metadata `json:"metadata"`
		} `json:"template"`
	} `json:"spec"`
}

func (c *Client) statefulSet(ctx context.Context, name string) (*statefulSet, error) {
	set := new(statefulSet)
	return set, c.call(ctx, request{method: http.MethodGet, path: c.path("/apis/apps/v1", "statefulsets/"+url.PathEscape(name))}, set)
}

// Replicas returns the desired number of pods of a StatefulSet. That number is 0 while the StatefulSet is being deleted.
func (c *Client) Replicas(ctx context.Context, name string) (int, error) {
	set, err := c.statefulSet(ctx, name)
	if err != nil || set.Metadata.DeletionTimestamp != "" {
		return 0, err
	}
	return set.Spec.Replicas, nil
}

// TemplateLabels returns the labels that a StatefulSet gives to new pods.
func (c *Client) TemplateLabels(ctx context.Context, name string) (map[string]string, error) {
	set, err := c.statefulSet(ctx, name)
	return set.Spec.Template.Metadata.Labels, err
}

// FindClaim returns the name of the first PersistentVolumeClaim that matches, or "".
func (c *Client) FindClaim(ctx context.Context, matches func(name string) bool) (string, error) {
	claims, err := listMetadata[metadata](ctx, c, "persistentvolumeclaims", url.Values{"limit": {"200"}})
	if i := slices.IndexFunc(claims, func(claim metadata) bool { return matches(claim.Name) }); i >= 0 {
		return claims[i].Name, nil
	}
	return "", err
}

// NodeLabel returns a label of a Kubernetes node, or "" if the node lacks that label.
func (c *Client) NodeLabel(ctx context.Context, node, label string) (string, error) {
	var n struct {
		Metadata metadata `json:"metadata"`
	}
	err := c.call(ctx, request{method: http.MethodGet, path: "/api/v1/nodes/" + url.PathEscape(node)}, &n)
	return n.Metadata.Labels[label], err
}
