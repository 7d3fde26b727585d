package deploy

import (
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/foci-store/foci/internal/testing/testports"
)

const chart = "../../deploy/helm/foci"

// TestChart renders the Helm chart, makes the first layout as its notes say, runs what
// prepares a pod as the pod would, and starts a node with the configuration that comes out. Its
// probes are answered.
func TestChart(t *testing.T) {
	port := testports.Reserve(t, 2)
	set := map[string]any{"port": port, "metricsPort": port + 1, "masterKeySecret": "keys"}
	docs := documents(t, render(t, set))
	want := []string{"ConfigMap", "PodDisruptionBudget", "Service", "StatefulSet"}
	if got := slices.Sorted(maps.Keys(docs)); !slices.Equal(got, want) {
		t.Fatalf("%v, want %v", got, want)
	}
	if at(t, docs["Service"], "spec", "clusterIP") != "None" {
		t.Error("the service is not headless")
	}
	_, plan, _ := strings.Cut(renderFile(t, "NOTES.txt", set), "nodes.toml:\n")
	plan, _, _ = strings.Cut(plan, "Then create the layout")
	dir := t.TempDir()
	write(t, filepath.Join(dir, "nodes.toml"), plan)
	write(t, filepath.Join(dir, "secret/metrics.token"), strings.Repeat("x", 32))
	run(t, binary, "init", "--nodes", filepath.Join(dir, "nodes.toml"), "--out", filepath.Join(dir, "secret/layout.json"))

	pod := at(t, docs["StatefulSet"], "spec", "template", "spec")
	mount, volume := at(t, pod, "containers", 0, "volumeMounts", 1), at(t, pod, "volumes", 0)
	config, keyDir := at(t, docs["ConfigMap"], "data", "foci.toml").(string), at(t, mount, "mountPath").(string)
	if at(t, volume, "name") != at(t, mount, "name") || at(t, volume, "secret", "secretName") != "keys" || !strings.Contains(config, keyDir+"/master.key") {
		t.Errorf("the master key's volume %v, its mount %v and the configuration do not match:\n%s", volume, mount, config)
	}
	write(t, filepath.Join(dir, "config/foci.toml"), strings.ReplaceAll(config, keyDir, dir+"/secret"))
	serves(t, binary, preparePod(t, docs, dir, "foci-0"), func() { probe(t, docs) })
}

// preparePod runs the init container of a pod, and returns the path of the pod's foci.toml. The
// directories secret and config in dir stand in for the volumes of those names.
func preparePod(t *testing.T, docs map[string]any, dir, pod string) string {
	t.Helper()
	data := filepath.Join(dir, pod)
	if err := os.MkdirAll(data, 0o700); err != nil {
		t.Fatal(err)
	}
	command := at(t, docs["StatefulSet"], "spec", "template", "spec", "initContainers", 0, "command").([]any)
	script := strings.NewReplacer("/var/lib/foci", data, "/secret", dir+"/secret", "/config", dir+"/config").Replace(command[2].(string))
	prepare := exec.Command(command[0].(string), command[1].(string), script)
	prepare.Env = append(os.Environ(), "POD="+pod)
	if out, err := prepare.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s\n%s", err, script, out)
	}
	return filepath.Join(data, "foci.toml")
}

// probe asks what Kubernetes asks of a pod, at the ports that the chart names.
func probe(t *testing.T, docs map[string]any) {
	t.Helper()
	pod := at(t, docs["StatefulSet"], "spec", "template", "spec", "containers", 0)
	ports := map[any]any{}
	for _, p := range at(t, pod, "ports").([]any) {
		ports[at(t, p, "name")] = at(t, p, "containerPort")
	}
	for _, p := range at(t, docs["Service"], "spec", "ports").([]any) {
		if name := at(t, p, "name"); ports[name] != at(t, p, "port") {
			t.Errorf("the service has port %v for %v, the pod %v", at(t, p, "port"), name, ports[name])
		}
	}
	for _, name := range []string{"startupProbe", "livenessProbe", "readinessProbe"} {
		get := at(t, pod, name, "httpGet")
		url := fmt.Sprintf("http://127.0.0.1:%v%v", ports[at(t, get, "port")], at(t, get, "path"))
		answer, err := http.Get(url)
		if err != nil {
			t.Fatal(err)
		}
		answer.Body.Close()
		alone := name == "readinessProbe" && answer.StatusCode == http.StatusServiceUnavailable // the others are not there
		if answer.StatusCode != http.StatusOK && !alone {
			t.Errorf("%s: %s answers %s", name, url, answer.Status)
		}
	}
}

// TestChartByHelm: Helm has nothing against the chart, and renders it as TestChart does.
func TestChartByHelm(t *testing.T) {
	helm := need(t, "helm")
	run(t, helm, "lint", "--strict", chart)
	got := documents(t, run(t, helm, "template", "foci", chart))
	want := documents(t, render(t, nil))
	for _, docs := range []map[string]any{got, want} { // a sum of the configuration's text
		delete(at(t, docs["StatefulSet"], "spec", "template", "metadata").(map[string]any), "annotations")
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("helm renders\n%v\nthis test\n%v", got, want)
	}
}

// documents are the parts of a YAML text, by kind.
func documents(t *testing.T, text string) map[string]any {
	t.Helper()
	all := map[string]any{}
	for d := yaml.NewDecoder(strings.NewReader(text)); ; {
		var one map[string]any
		if err := d.Decode(&one); err == io.EOF {
			return all
		} else if err != nil {
			t.Fatalf("%v in\n%s", err, text)
		}
		all[fmt.Sprint(one["kind"])] = one
	}
}

// at is what a path of keys and indexes leads to.
func at(t *testing.T, v any, path ...any) any {
	t.Helper()
	for _, step := range path {
		switch in := v.(type) {
		case map[string]any:
			v = in[step.(string)]
		case []any:
			v = in[step.(int)]
		}
	}
	if v == nil {
		t.Fatalf("nothing at %v", path)
	}
	return v
}
