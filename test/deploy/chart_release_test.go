package deploy

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/foci-store/foci/internal/operate/topology"
)

// chartRelease is the Helm release foci, as the Kubernetes API shows it.
type chartRelease struct {
	*controlPlane
	t         *testing.T
	namespace string
}

func (r *chartRelease) path(resource string) string {
	return "/api/v1/namespaces/" + r.namespace + "/" + resource
}

func (r *chartRelease) setPath() string {
	return "/apis/apps/v1/namespaces/" + r.namespace + "/statefulsets/foci"
}

// scale does what kubectl scale does.
func (r *chartRelease) scale(replicas int) {
	r.must(r.t, "PATCH", r.setPath()+"/scale", object{"spec": object{"replicas": replicas}})
}

// awaitRollout waits until the StatefulSet has exactly its desired pods, and all are up to date and ready.
func (r *chartRelease) awaitRollout() {
	r.t.Helper()
	until(r.t, "the rollout is complete", func() error {
		set := r.must(r.t, "GET", r.setPath(), nil)
		got, want := fields(set, "status"), at(set, "spec", "replicas")
		if got["observedGeneration"] != at(set, "metadata", "generation") || got["replicas"] != want || got["readyReplicas"] != want || got["updatedReplicas"] != want {
			return fmt.Errorf("the status is %v", got)
		}
		return nil
	})
}

// awaitNoPods waits until the pods of a deleted StatefulSet have stopped.
func (r *chartRelease) awaitNoPods() {
	r.t.Helper()
	until(r.t, "the pods are gone", func() error {
		if pods := list(r.must(r.t, "GET", r.path("pods"), nil), "items"); len(pods) > 0 {
			return fmt.Errorf("%d pods are left", len(pods))
		}
		return nil
	})
}

// remove deletes objects such as secrets/foci-keys.
func (r *chartRelease) remove(objects ...string) {
	r.t.Helper()
	for _, name := range objects {
		r.must(r.t, "DELETE", r.path(name), nil)
	}
}

func (r *chartRelease) putSecret(name string, data map[string]string) {
	r.t.Helper()
	check(r.t, r.apply(r.t, r.namespace, object{"apiVersion": "v1", "kind": "Secret", "metadata": object{"name": name}, "stringData": data}, false))
}

// keys returns the fields of the pods' Secret.
func (r *chartRelease) keys() map[string]string {
	r.t.Helper()
	all := map[string]string{}
	for field, encoded := range fields(r.must(r.t, "GET", r.path("secrets/foci-keys"), nil), "data") {
		value, err := base64.StdEncoding.DecodeString(encoded.(string))
		check(r.t, err)
		all[field] = string(value)
	}
	return all
}

// fociCommand runs a foci command against a release.
type fociCommand func(args ...string) (string, error)

func showLayout(foci fociCommand) (*topology.LayoutStatus, error) {
	out, err := foci("layout", "show", "--json")
	if err != nil {
		return nil, err
	}
	l := new(topology.LayoutStatus)
	return l, json.Unmarshal([]byte(out), l)
}

// settledLayout returns the layout, or an error while data has to move or a keeper has not joined.
func settledLayout(foci fociCommand) (*topology.LayoutStatus, error) {
	l, err := showLayout(foci)
	if err != nil {
		return nil, err
	}
	joined := len(l.Keepers) == len(l.DefaultGroups) && !slices.ContainsFunc(l.Keepers, func(k topology.KeeperStatus) bool { return !k.Joined })
	if len(l.Moves) > 0 || l.GroupChange != nil || !joined {
		return nil, fmt.Errorf("the layout has the moves %+v, the change %+v and the keepers %+v", l.Moves, l.GroupChange, l.Keepers)
	}
	if !l.Automatic {
		return l, nil
	}
	out, err := foci("layout", "placement", "--json")
	var state struct{ Progress topology.PlacementProgress }
	if err == nil {
		err = json.Unmarshal([]byte(out), &state)
	}
	if err == nil && (!state.Progress.Final || state.Progress.Epoch != l.Epoch) {
		err = fmt.Errorf("the placement is not final at epoch %d: %s", l.Epoch, out)
	}
	return l, err
}

// shape returns the description of a layout for [layoutIs], given the description for manual placement.
type shape func(manual string) string

func manual(want string) string { return want }

// automatic omits the groups, as in "2 replicas a b".
func automatic(want string) string {
	groups, disks, _ := strings.Cut(want, "]")
	return fmt.Sprint(len(strings.Fields(groups)), " replicas", regexp.MustCompile(`:\d+`).ReplaceAllString(disks, ""))
}

// layoutIs checks that the layout has settled with the given default groups and backends, as in "[1 2] a:1 b:2".
// An automatic cluster must match the form that [automatic] returns, and each of its disks must store data.
func layoutIs(foci fociCommand, want string) error {
	l, err := settledLayout(foci)
	if err != nil {
		return err
	}
	var backends []string
	for _, b := range l.Disks() {
		if l.Automatic && !slices.ContainsFunc(l.Backends, func(part topology.LayoutBackend) bool { return part.Disk == b.ID && part.Share > 0 }) {
			return fmt.Errorf("a disk of %s stores nothing", b.Name)
		}
		backends = append(backends, fmt.Sprintf(" %s:%d", b.Name, b.Group))
	}
	slices.Sort(backends)
	got := fmt.Sprint(l.DefaultGroups)
	for _, b := range backends {
		got += b
	}
	if l.Automatic {
		got = automatic(got)
	}
	if got != want {
		return fmt.Errorf("the layout is %s", got)
	}
	return nil
}
