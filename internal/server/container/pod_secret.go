package container

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/node/identity"
	"github.com/foci-store/foci/internal/server/credential"
	"github.com/foci-store/foci/internal/server/kubeapi"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/transport/auth"
)

// A pod can learn about its cluster from three sources: its own volume, the Secret that the user has given, and the Secret
// that the pods share. Only pods write the shared Secret, always with a compare-and-set, so Helm never replaces or deletes it.
//
//  1. If the shared Secret describes a cluster, the pod takes the keys from there. Keys in the given Secret take precedence.
//  2. Otherwise the pod copies the cluster from its volume or from the given Secret into the shared Secret.
//  3. If no source describes a cluster, the pods create one; see pod_found.go.
//
// A pod stops without changing anything if two sources describe different clusters.

// These keys of the shared Secret have no file on a volume. The other keys have the names of their files.
const (
	stateField     = "state.json"
	accessKeyField = "accessKey"
	secretKeyField = "secretKey"
)

// cluster is the description of a cluster in one source.
type cluster struct {
	keys                 []auth.Key
	token                string
	accessKey, secretKey string
	layout               *layout.Layout // layout is nil in the shared Secret, unless the pods have created the cluster.
	sharedState
}

// sharedState is the content of stateField.
type sharedState struct {
	// Origin identifies the cluster. It is nil until the Secret describes a cluster.
	Origin *foci.Birth `json:"origin,omitempty"`
	// Generated reports that the pods have created the cluster.
	Generated bool `json:"generated,omitempty"`
	// Founders lists the pods that wait for the creation of the cluster, or that took part in it.
	Founders map[string]founder `json:"founders,omitempty"`
}

// readCluster reads the cluster that a directory describes. It returns nil if the key is missing. The result has no
// origin if the layout is missing.
func readCluster(dir string) (*cluster, error) {
	if dir == "" {
		return nil, nil
	}
	keys, err := readKeys(dir)
	if err != nil || keys == nil {
		return nil, err
	}
	token, err := readOptional(filepath.Join(dir, tokenFile))
	if err != nil {
		return nil, err
	}
	c := &cluster{keys: keys, token: strings.TrimSpace(string(token))}
	if c.layout, err = identity.LoadLayout(vfs.OS(), dir, identity.LayoutFile); c.layout != nil {
		c.Origin = new(originOf(c.layout))
	}
	return c, err
}

// decodeSecret decodes the shared Secret. The result has no origin if the Secret lacks the key.
func decodeSecret(data map[string][]byte) (*cluster, error) {
	text := func(field string) string { return strings.TrimSpace(string(data[field])) }
	c := &cluster{token: text(tokenFile), accessKey: text(accessKeyField), secretKey: text(secretKeyField)}
	var err error
	if len(data[stateField]) > 0 {
		if err = json.Unmarshal(data[stateField], &c.sharedState); err != nil {
			return nil, fmt.Errorf("%s: %w", stateField, err)
		}
	}
	if len(data[credential.KeyFile]) == 0 {
		c.Origin = nil
	} else if c.keys, err = auth.ParseKeys(data[credential.KeyFile]); err != nil {
		return nil, fmt.Errorf("%s: %w", credential.KeyFile, err)
	}
	if c.Origin != nil && len(data[identity.LayoutFile]) > 0 {
		if c.layout, err = layout.Parse(data[identity.LayoutFile]); err != nil {
			return nil, fmt.Errorf("%s: %w", identity.LayoutFile, err)
		}
	}
	return c, nil
}

// changes returns the fields in which the shared Secret's data differs from c.
func (c *cluster) changes(data map[string][]byte, revoked []string) (map[string][]byte, error) {
	state, err := json.Marshal(c.sharedState)
	if err != nil {
		return nil, err
	}
	want := map[string][]byte{stateField: state, tokenFile: []byte(c.token), accessKeyField: []byte(c.accessKey), secretKeyField: []byte(c.secretKey)}
	if c.Origin != nil {
		if old, _ := auth.ParseKeys(data[credential.KeyFile]); !slices.Equal(old, c.keys) { // A missing key is written.
			want[credential.KeyFile] = auth.KeysText(c.keys...)
		}
		authority, err := c.keys[0].Authority()
		if err != nil {
			return nil, err
		}
		if want[credential.AdminFile], err = currentCredential(data[credential.AdminFile], authority, revoked, time.Now()); err != nil {
			return nil, err
		}
	}
	if c.Origin != nil && c.layout != nil {
		if want[identity.LayoutFile], err = c.layout.Marshal(); err != nil {
			return nil, err
		}
	}
	maps.DeleteFunc(want, func(field string, value []byte) bool { return bytes.Equal(value, data[field]) })
	return want, nil
}

// localSources reads the volume and the given Secret. Each result is nil if its source describes no cluster.
func (p *Pod) localSources() (own, given *cluster, err error) {
	if own, err = readCluster(p.vol.dir); err != nil {
		return nil, nil, err
	}
	if own != nil && own.Origin == nil {
		own = nil
	} else if own != nil {
		s := p.vol.state()
		own.Generated, own.accessKey, own.secretKey, own.layout = s.Generated, s.AccessKey, s.SecretKey, nil
	}
	if given, err = readCluster(p.spec.Given.Dir); err != nil {
		return nil, nil, fmt.Errorf("the Secret %s: %w", p.spec.Given.Name, err)
	}
	switch {
	case given == nil && !p.spec.Given.Required, given != nil && given.Origin != nil:
	case given != nil && own != nil && own.Generated && !p.spec.Given.Required: // The key belongs to another release.
		given = nil
	case given != nil && own != nil: // A volume that has a layout needs only the keys.
		given.Origin, given.layout = own.Origin, new(layout.Layout)
	default:
		err = foci.Errorf(foci.Invalid, "Secret %s lacks %s or %s: add the files from foci init, or set the value secret to \"\"", p.spec.Given.Name, credential.KeyFile, identity.LayoutFile)
		return nil, nil, err
	}
	return own, given, nil
}

// merge combines the three sources. Any of them may be nil, and the result is nil if none describes a cluster.
func (s *podSpec) merge(shared, own, given *cluster) (*cluster, error) {
	if shared != nil && shared.Origin == nil {
		shared = nil
	}
	if shared != nil && own != nil && *shared.Origin != *own.Origin {
		return nil, &foci.Error{
			Kind: foci.Denied, Msg: "the pod's volume and Secret " + s.Secret + " belong to different clusters",
			Fix: "give the pod its own volume again; if all volumes are the right ones, delete the Secret, which the pods then restore from their volumes",
		}
	}
	c := cmp.Or(shared, own)
	if given != nil {
		isOurs := s.Given.Required || slices.ContainsFunc(given.layout.Nodes, func(n layout.Node) bool { return s.ordinal(n.Name) >= 0 })
		switch {
		case c == nil && !isOurs:
			return nil, foci.Errorf(foci.Denied, "the layout in Secret %s has no node named after a pod of %s: set the value secret to \"\" to create a new cluster", s.Given.Name, s.Release)
		case c == nil:
			c = &cluster{keys: given.keys, token: given.token, sharedState: given.sharedState}
		case *c.Origin == *given.Origin:
			c.keys, c.token = given.keys, cmp.Or(given.token, c.token)
		case isOurs:
			return nil, &foci.Error{
				Kind: foci.Denied, Msg: "Secret " + s.Given.Name + " describes another cluster than the pod's volume or Secret " + s.Secret,
				Fix: "restore that Secret's files, or set the value secret to \"\"; if the earlier cluster's volumes were deleted on purpose, also delete Secret " + s.Secret,
			}
		}
	}
	if c != nil && own != nil {
		c.Generated = c.Generated || own.Generated
		c.token, c.accessKey, c.secretKey = cmp.Or(c.token, own.token), cmp.Or(c.accessKey, own.accessKey), cmp.Or(c.secretKey, own.secretKey)
	}
	if c != nil {
		c.token = cmp.Or(c.token, account.NewSecret())
	}
	return c, nil
}

// syncSecret makes one attempt to agree on the cluster with the other pods. It fails with a fatal error if the sources
// are invalid or contradict each other.
func (p *Pod) syncSecret(ctx context.Context) (*cluster, error) {
	own, given, err := p.localSources()
	if err != nil {
		return nil, fatal{err}
	}
	secret, err := p.api.OpenSecret(ctx, p.spec.Secret)
	if err != nil {
		return nil, err
	}
	p.reachedAPI = time.Now()
	if _, isOurs := secret.Data[stateField]; !isOurs && len(secret.Data) > 0 {
		return nil, waiting("the pods must store their state in Secret " + p.spec.Secret + ", which holds other data: copy that Secret to another name, and delete it")
	}
	shared, err := decodeSecret(secret.Data)
	if err != nil {
		return nil, fatal{foci.Errorf(foci.Invalid, "Secret %s is damaged: %w; correct the Secret, or delete it so that the pods restore it from their volumes", p.spec.Secret, err)}
	}
	c, err := p.spec.merge(shared, own, given)
	switch {
	case err != nil:
		return nil, fatal{err}
	case c == nil:
		return p.found(ctx, secret, shared)
	}
	if err := p.saveSecret(ctx, secret, c); err != nil {
		return nil, err
	}
	if shared.Origin == nil {
		p.log.Info("copied the cluster's keys into the pods' Secret", "secret", p.spec.Secret)
	}
	return c, nil
}

// saveSecret writes c to the shared Secret. It fails with Conflict if the Secret has changed since it was read.
func (p *Pod) saveSecret(ctx context.Context, read *kubeapi.Secret, c *cluster) error {
	changes, err := c.changes(read.Data, p.revocations())
	if err != nil || len(changes) == 0 {
		return err
	}
	return p.api.UpdateSecret(ctx, read, changes)
}
