package deploy

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/testing/testports"
)

// installation is the release foci in its own namespace.
type installation struct {
	*kubelet
	port int // port is the first of the ports for the mesh, the metrics, S3 and the console.
}

func newInstallation(t *testing.T, c *controlPlane, namespace, level string) *installation {
	c.createNamespace(t, namespace, level)
	port := testports.Reserve(t, 4)
	return &installation{startKubelet(t, c, namespace), port}
}

func (in *installation) s3Addr(ordinal int) string { return fmt.Sprint(podIP(ordinal), ":", in.port+2) }

func (in *installation) consoleAddr(ordinal int) string {
	return fmt.Sprint(podIP(ordinal), ":", in.port+3)
}

// flags returns Helm's flags for the namespace, the ports and some values.
func (in *installation) flags(values string) []string {
	ports := fmt.Sprintf("--set=port=%d,metricsPort=%d,s3.port=%d,console.port=%d", in.port, in.port+1, in.port+2, in.port+3)
	return []string{"-n", in.namespace, "-f", valuesFile(in.t, values), ports}
}

// helm runs a command such as install, and waits for its result.
func (in *installation) helm(command, chart, values string, flags ...string) {
	in.t.Helper()
	args := slices.Concat([]string{command, "foci", chart, "--wait", "--timeout", patience.String()}, in.flags(values), flags)
	_, err := helm(in.t, in.controlPlane.dir, args...)
	check(in.t, err)
}

// sync applies the output of helm template, as Argo CD does.
func (in *installation) sync(values string) {
	in.t.Helper()
	for _, m := range render(in.t, chart, in.flags(values)...) {
		check(in.t, in.apply(in.t, in.namespace, m, false))
	}
}

func (in *installation) setPath() string {
	return "/apis/apps/v1/namespaces/" + in.namespace + "/statefulsets/foci"
}

// scale does what kubectl scale does.
func (in *installation) scale(replicas int) {
	in.must(in.t, "PATCH", in.setPath()+"/scale", object{"spec": object{"replicas": replicas}})
}

// awaitRollout waits until the StatefulSet has exactly its desired pods, and all are up to date and ready.
func (in *installation) awaitRollout() {
	in.t.Helper()
	until(in.t, "the rollout is complete", func() error {
		set := in.must(in.t, "GET", in.setPath(), nil)
		got, want := fields(set, "status"), at(set, "spec", "replicas")
		if got["observedGeneration"] != at(set, "metadata", "generation") || got["replicas"] != want || got["readyReplicas"] != want || got["updatedReplicas"] != want {
			return fmt.Errorf("the status is %v", got)
		}
		return nil
	})
}

// awaitNoPods waits until the pods of a deleted StatefulSet have stopped.
func (in *installation) awaitNoPods() {
	in.t.Helper()
	until(in.t, "the pods are gone", func() error {
		if pods := list(in.must(in.t, "GET", in.path("pods"), nil), "items"); len(pods) > 0 {
			return fmt.Errorf("%d pods are left", len(pods))
		}
		return nil
	})
}

// remove deletes objects such as secrets/foci-keys.
func (in *installation) remove(objects ...string) {
	in.t.Helper()
	for _, name := range objects {
		in.must(in.t, "DELETE", in.path(name), nil)
	}
}

// pod waits until the present pod with the given ordinal has started.
func (in *installation) pod(ordinal int) (p *pod) {
	in.t.Helper()
	name := fmt.Sprint("foci-", ordinal)
	until(in.t, name+" starts", func() error {
		manifest, err := in.call("GET", in.path("pods/"+name), nil)
		in.mu.Lock()
		defer in.mu.Unlock()
		if p = in.pods[name]; err == nil && (p == nil || p.uid != text(manifest, "metadata", "uid")) {
			err = errors.New("the pod has no process")
		}
		return err
	})
	return p
}

// exec does what kubectl exec does with a foci command.
func (in *installation) exec(ordinal int, args ...string) string {
	in.t.Helper()
	out, err := runFoci(in.pod(ordinal).env, args...)
	check(in.t, err)
	return out
}

func (in *installation) putSecret(name string, data map[string]string) {
	in.t.Helper()
	check(in.t, in.apply(in.t, in.namespace, object{"apiVersion": "v1", "kind": "Secret", "metadata": object{"name": name}, "stringData": data}, false))
}

// keys returns the fields of the pods' Secret.
func (in *installation) keys() map[string]string {
	in.t.Helper()
	all := map[string]string{}
	for field, encoded := range fields(in.must(in.t, "GET", in.path("secrets/foci-keys"), nil), "data") {
		value, err := base64.StdEncoding.DecodeString(encoded.(string))
		check(in.t, err)
		all[field] = string(value)
	}
	return all
}

// awaitLayout waits until no data moves, and the layout has the given default groups and backends, as in "[1 2] a:1 b:2".
func awaitLayout(t *testing.T, env []string, want string) {
	t.Helper()
	until(t, "the layout is "+want, func() error {
		out, err := runFoci(env, "layout", "show", "--json")
		var l client.LayoutStatus
		if err == nil {
			err = json.Unmarshal([]byte(out), &l)
		}
		if err != nil {
			return err
		}
		var backends []string
		for _, b := range l.Backends {
			backends = append(backends, fmt.Sprintf(" %s:%d", b.Name, b.Group))
		}
		slices.Sort(backends)
		got := fmt.Sprint(l.DefaultGroups)
		for _, b := range backends {
			got += b
		}
		joined := len(l.Keepers) == len(l.DefaultGroups) && !slices.ContainsFunc(l.Keepers, func(k client.KeeperStatus) bool { return !k.Joined })
		if got != want || len(l.Moves) > 0 || l.GroupChange != nil || !joined {
			return fmt.Errorf("the layout is %s, with the moves %+v, the change %+v and the keepers %+v", got, l.Moves, l.GroupChange, l.Keepers)
		}
		return nil
	})
}
