package deploy

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/foci-store/foci/internal/base/release"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/testing/testmain"
)

const chart = "../../deploy/helm/foci"

// noSchema keeps Helm from loading the API server's schema, which takes most of a command's CPU time. In
// TestKubernetes/Accepts, the API server validates the manifests strictly.
const noSchema = "--disable-openapi-validation"

// helm runs Helm with its own home directory. Without a kubeconfig in that directory, Helm has no cluster.
func helm(t *testing.T, home string, args ...string) (string, error) {
	cmd := exec.Command(need(t, "helm"), args...)
	cmd.Env = append([]string{"HOME=" + home, "KUBECONFIG=" + filepath.Join(home, "kubeconfig")}, toolEnv...)
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", errors.New("helm " + strings.Join(args, " ") + ": " + stderr.String() + string(out))
	}
	return string(out), nil
}

// valuesFile writes values in YAML to a file.
func valuesFile(t *testing.T, values string) string {
	path := filepath.Join(t.TempDir(), "values.yaml")
	write(t, path, values)
	return path
}

// render returns the manifests that helm template prints for the release foci.
func render(t *testing.T, chart string, flags ...string) (manifests []object) {
	t.Helper()
	out, err := helm(t, t.TempDir(), append([]string{"template", "foci", chart}, flags...)...)
	check(t, err)
	for d := yaml.NewDecoder(strings.NewReader(out)); ; {
		var m object
		if err := d.Decode(&m); err == io.EOF {
			return manifests
		} else if check(t, err); m != nil {
			manifests = append(manifests, m)
		}
	}
}

// find returns the manifest with the given kind and name, or nil.
func find(manifests []object, kind, name string) object {
	for _, m := range manifests {
		if text(m, "kind") == kind && text(m, "metadata", "name") == name {
			return m
		}
	}
	return nil
}

// chartReleases lists the releases whose charts can be upgraded to this tree's chart, oldest first.
var chartReleases = release.Since("0.4.0")

// releasedChart extracts the chart of a release from the repository's history.
func releasedChart(t *testing.T, r release.Release) string {
	dir := t.TempDir()
	archive := filepath.Join(dir, "chart.tar")
	if out, err := exec.Command(need(t, "git"), "-C", "../..", "archive", "-o", archive, r.Commit, "deploy/helm/foci").CombinedOutput(); err != nil {
		t.Skipf("the released chart is not in this clone: %s", out)
	}
	run(t, need(t, "tar"), "-xf", archive, "-C", dir)
	return filepath.Join(dir, "deploy/helm/foci")
}

// The templates depend only on the values, so that helm template and Argo CD get what helm install and helm upgrade get.
func TestChartIsPure(t *testing.T) {
	impure := regexp.MustCompile(`\{\{[^}]*\b(lookup|rand[A-Z]\w*|uuidv4|gen[A-Z]\w*|now|IsUpgrade|IsInstall|Revision|Capabilities)\b`)
	templates, err := filepath.Glob(chart + "/templates/*")
	if err != nil || len(templates) == 0 {
		t.Fatalf("no templates: %v", err)
	}
	for _, path := range templates {
		if found := impure.FindString(read(t, path)); found != "" {
			t.Errorf("%s has %s", path, found)
		}
	}
}

// The pods' labels tell an upgrade whether all pods must restart together.
func TestChartsNameTheProtocol(t *testing.T) {
	for _, set := range []object{find(render(t, chart), "StatefulSet", "foci"), find(render(t, driverChart), "DaemonSet", "foci-mounter")} {
		if got := text(set, "spec", "template", "metadata", "labels", protocolLabel); got != fmt.Sprint(wire.Protocol) {
			t.Errorf("the pods of %s have the protocol %q, want %d", text(set, "metadata", "name"), got, wire.Protocol)
		}
	}
}

// helm upgrade --reuse-values renders the new templates with only the values of the installed chart.
func TestChartWithReusedValues(t *testing.T) {
	testmain.Slow(t)
	reused := t.TempDir()
	check(t, os.CopyFS(reused, os.DirFS(chart)))
	set := "--set=groups=3,zones={a,b},serviceMonitor.enabled=true,rootUser.secret=root,console.enabled=false"
	want := render(t, chart, set)
	for _, r := range chartReleases {
		write(t, filepath.Join(reused, "values.yaml"), read(t, filepath.Join(releasedChart(t, r), "values.yaml")))
		if got := render(t, reused, set); !reflect.DeepEqual(got, want) {
			t.Errorf("the values of %s render as\n%v\nwant\n%v", r.Version, got, want)
		}
	}
}

// The chart of 0.4.0 ignores unknown values, and a parent chart passes global and its own switches to a subchart.
func TestChartAsSubchart(t *testing.T) {
	testmain.Slow(t)
	parent := t.TempDir()
	check(t, os.CopyFS(filepath.Join(parent, "charts/foci"), os.DirFS(chart)))
	write(t, filepath.Join(parent, "Chart.yaml"), "{apiVersion: v2, name: parent, version: 1.0.0, dependencies: [{name: foci, version: '*', alias: store, condition: store.install}]}")
	write(t, filepath.Join(parent, "values.yaml"), "{global: {team: a}, store: {install: true, nameOverride: x, replicas: 5, storageClass: null, masterKeySecret: null}}")
	set := func(chart string, flags ...string) object {
		return find(render(t, chart, flags...), "StatefulSet", "foci")
	}
	if got, want := set(parent), set(chart, "--set=replicas=5"); got == nil || !reflect.DeepEqual(got, want) {
		t.Errorf("the subchart renders as\n%v\nwant\n%v", got, want)
	}
}

func TestChartGracePeriodCoversTheHold(t *testing.T) {
	for values, want := range map[string]string{"drainSeconds=30": "630", "drainSeconds=40,holdSeconds=0": "40"} {
		set := find(render(t, chart, "--set="+values), "StatefulSet", "foci")
		check(t, contains(fmt.Sprint(set), "terminationGracePeriodSeconds:"+want+" "))
	}
}

func TestChartWarnsAboutUnknownValues(t *testing.T) {
	out, err := helm(t, t.TempDir(), "install", "foci", chart, "--dry-run=client", "--set=replica=3,global.team=a")
	check(t, err)
	if strings.Count(out, "WARNING") != 1 || !strings.Contains(out, `no value "replica"`) {
		t.Errorf("the notes are:\n%s", lastLines(out, 15))
	}
}

// A user of the chart of 0.4.0 may have given a Secret the name of the pods' Secret. The pods must not write that Secret.
func TestChartAvoidsGivenSecrets(t *testing.T) {
	for _, value := range []string{"secret", "masterKeySecret"} {
		manifests := render(t, chart, "--set="+value+"=foci-keys")
		check(t, contains(text(find(manifests, "Role", "foci-node"), "rules", 0, "resourceNames", 0), "foci-pod-keys"))
		env := list(find(manifests, "StatefulSet", "foci"), "spec", "template", "spec", "containers", 0, "env")
		check(t, contains(text(named(env, "FOCI_POD"), "value"), `"secret": "foci-pod-keys"`))
	}
}

// Scaling must not change the pod template, or it would restart the pods that take over the data.
func TestScalingRestartsNoPod(t *testing.T) {
	template := func(set string) any {
		return at(find(render(t, chart, set), "StatefulSet", "foci"), "spec", "template")
	}
	if three, six := template("--set=replicas=3"), template("--set=replicas=6"); three == nil || !reflect.DeepEqual(three, six) {
		t.Errorf("the template for three pods is\n%v\nand for six\n%v", three, six)
	}
}

// A kubelet evicts pods without requests first. A default request must not exceed a limit that the user sets.
func TestChartResources(t *testing.T) {
	for values, want := range map[string]string{
		"{}":                                   `{"requests":{"cpu":"250m","memory":"512Mi"}}`,
		"resources: {limits: {memory: 256Mi}}": `{"limits":{"memory":"256Mi"}}`,
	} {
		set := find(render(t, chart, "-f", valuesFile(t, values)), "StatefulSet", "foci")
		if got := encode(t, at(set, "spec", "template", "spec", "containers", 0, "resources")); got != want {
			t.Errorf("%s: the resources are %s, want %s", values, got, want)
		}
		env := encode(t, at(set, "spec", "template", "spec", "containers", 0, "env"))
		if strings.Contains(env, "FOCI_MEMORY") == strings.Contains(want, "limits") {
			t.Errorf("%s: FOCI_MEMORY must be set only without a memory limit: %s", values, env)
		}
	}
}

// Helm reads an unquoted on or off as a boolean, and templates treat false like a missing value.
func TestChartCompression(t *testing.T) {
	for values, want := range map[string]string{
		"compress: off":                        `"compress": "off"`,
		"compress: all":                        `"compress": "all"`,
		"buckets: [{name: abc, compress: on}]": `"compress": "on"`,
	} {
		set := find(render(t, chart, "-f", valuesFile(t, values)), "StatefulSet", "foci")
		env := list(set, "spec", "template", "spec", "containers", 0, "env")
		check(t, contains(text(named(env, "FOCI_POD"), "value"), want))
	}
}

// S3 leaves Kubernetes in plain text only if the values or the cluster say so.
func TestChartChoosesScheme(t *testing.T) {
	for values, want := range map[string]string{
		"{}":                                   `{"listen":":9000","plain_http":true}`,
		"s3: {service: {type: LoadBalancer}}":  `{"listen":":9000","names":["foci-s3","foci-s3.default.svc","foci-s3.default.svc.cluster.local"]}`,
		"s3: {plainHTTP: false, names: [nas]}": `"foci-s3.default.svc.cluster.local","nas"],"plain_http":false}`,
	} {
		set := find(render(t, chart, "-f", valuesFile(t, values)), "StatefulSet", "foci")
		env := list(set, "spec", "template", "spec", "containers", 0, "env")
		check(t, contains(strings.Join(strings.Fields(text(named(env, "FOCI_POD"), "value")), ""), want))
	}
}

func TestChartIndexVolume(t *testing.T) {
	for values, want := range map[string]struct{ hasVolume, isUsed bool }{
		"{}": {},
		"index: {storage: 50Gi, storageClass: ssd}":              {true, true},
		"index: {storage: 50Gi, storageClass: ssd, drain: true}": {true, false},
	} {
		set := find(render(t, chart, "-f", valuesFile(t, values)), "StatefulSet", "foci")
		container := at(set, "spec", "template", "spec", "containers", 0)
		hasClaim := strings.Contains(encode(t, at(set, "spec", "volumeClaimTemplates")), `"50Gi"}},"storageClassName":"ssd"`)
		isMounted := strings.Contains(encode(t, at(container, "volumeMounts")), `"/var/lib/foci-index"`)
		isUsed := strings.Contains(text(named(list(container, "env"), "FOCI_POD"), "value"), `"index_dir": "/var/lib/foci-index"`)
		if hasClaim != want.hasVolume || isMounted != want.hasVolume || isUsed != want.isUsed {
			t.Errorf("%s: claim %v, mounted %v, used %v; want %+v", values, hasClaim, isMounted, isUsed, want)
		}
	}
}

func TestChartRefusesValues(t *testing.T) {
	testmain.Slow(t)
	for values, want := range map[string]string{
		"s3: {prot: 80}": "prot",
		"s3: {service: {type: LoadBalancer}, ingress: {enabled: true, host: a}}": "set s3.plainHTTP to true or false",
		"s3: {plainHTTP: true, tlsSecret: tls}":                                  "remove one of them",
		"placement: auto":                                                        "placement",
		"diskLimit: 5MiB":                                                        "diskLimit",
		"{diskLimit: 1TB, groups: 3}":                                            "needs automatic placement",
		"{diskLimit: 1TB, placement: manual}":                                    "needs automatic placement",
		"compress: zstd":                                                         "compress",
		"buckets: [{name: abc, compress: 1}]":                                    "compress",
		"disks: 0":                                                               "disks",
		"index: {storageClass: ssd}":                                             "index.storage is empty",
		"users: [{name: a, rights: all, secret: s}]":                             "rights",
		"buckets: [{name: foci.s3}]":                                             "buckets",
		"buckets: [{name: abc}, {name: abc}]":                                    "lists abc twice",
		"s3: {enabled: true, port: 9100}":                                        "choose a free port",
		"s3: {enabled: false, ingress: {enabled: true, host: a}}":                "s3.enabled is false",
		"console: {ingress: {enabled: true, host: a}}":                           "set console.trustedProxies",
	} {
		if _, err := helm(t, t.TempDir(), "template", "foci", chart, "-f", valuesFile(t, values)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: the error is %v, want %q", values, err, want)
		}
	}
}
