package deploy

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
)

// TestKubernetes runs the chart against a real control plane.
func TestKubernetes(t *testing.T) {
	c := startControlPlane(t)
	for name, test := range map[string]func(*testing.T, *controlPlane){
		"Accepts":            testAccepts,
		"Lifecycle":          testLifecycle,
		"GrowsInZones":       func(t *testing.T, c *controlPlane) { testGrowsInZones(t, c, "automatic", automatic) },
		"GrowsInManualZones": func(t *testing.T, c *controlPlane) { testGrowsInZones(t, c, "manual", manual) },
		"Switch":             testSwitch,
		"ReleasedChart":      testReleasedChart,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, c)
		})
	}
}

// createNamespace creates a namespace with the given level of the Pod Security Standards.
func (c *controlPlane) createNamespace(t *testing.T, name, level string) {
	c.must(t, "POST", "/api/v1/namespaces", object{"metadata": object{"name": name, "labels": object{"pod-security.kubernetes.io/enforce": level}}})
	c.must(t, "POST", "/api/v1/namespaces/"+name+"/serviceaccounts", object{"metadata": object{"name": "default"}})
}

// defineServiceMonitor defines the kind without the Prometheus Operator's schema, so the API server checks only its metadata.
func (c *controlPlane) defineServiceMonitor(t *testing.T) {
	schema := object{"openAPIV3Schema": object{"type": "object", "x-kubernetes-preserve-unknown-fields": true}}
	c.must(t, "POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", object{
		"metadata": object{"name": "servicemonitors.monitoring.coreos.com"},
		"spec": object{
			"group": "monitoring.coreos.com", "scope": "Namespaced", "names": object{"kind": "ServiceMonitor", "plural": "servicemonitors"},
			"versions": []object{{"name": "v1", "served": true, "storage": true, "schema": schema}},
		},
	})
	until(t, "the API server serves ServiceMonitors", func() error {
		_, err := c.call("GET", "/apis/monitoring.coreos.com/v1", nil)
		return err
	})
}

// testAccepts lets the API server validate both charts with several sets of values.
func testAccepts(t *testing.T, c *controlPlane) {
	c.defineServiceMonitor(t)
	for dir, pattern := range map[string]string{chart: "testdata/values/*.yaml", chart + "-csi": chart + "-csi/ci/*.yaml"} {
		namespace := "accepts-" + filepath.Base(dir)
		c.createNamespace(t, namespace, map[bool]string{true: "restricted", false: "privileged"}[dir == chart])
		sets, err := filepath.Glob(pattern)
		check(t, err)
		for _, values := range append(sets, dir+"/values.yaml") {
			for _, m := range render(t, dir, "-n", namespace, "-f", values) {
				// The service account must exist for the pods below.
				if err := c.apply(t, namespace, m, text(m, "kind") != "ServiceAccount"); err != nil {
					t.Errorf("%s: %v", values, err)
				}
				if text(m, "kind") == "StatefulSet" {
					check(t, c.apply(t, namespace, podOf(m), true))
				}
			}
		}
	}
	_, err := helm(t, t.TempDir(), "lint", "--strict", chart, "-f", "testdata/values/everything.yaml")
	check(t, err)
	testImmutableFields(t, c)
}

// podOf returns a pod of a StatefulSet. The API server validates a pod more strictly than a template.
func podOf(set object) object {
	spec := fields(set, "spec", "template", "spec")
	for _, claim := range list(set, "spec", "volumeClaimTemplates") {
		name := text(claim, "metadata", "name")
		spec["volumes"] = append(list(spec, "volumes"), object{"name": name, "persistentVolumeClaim": object{"claimName": name}})
	}
	metadata := fields(set, "spec", "template", "metadata")
	metadata["name"] = "pod"
	return object{"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec}
}

// testImmutableFields upgrades through all released charts, with all values of the first chart set.
func testImmutableFields(t *testing.T, c *controlPlane) {
	const namespace = "immutable"
	c.createNamespace(t, namespace, "baseline")
	flags := []string{"-n", namespace, "-f", "testdata/values/released.yaml", "--set=replicas=0", "--no-hooks"}
	var charts []string
	for _, r := range chartReleases {
		charts = append(charts, releasedChart(t, r))
	}
	for _, dir := range append(charts, chart) {
		for _, m := range render(t, dir, flags...) {
			check(t, c.apply(t, namespace, m, false))
		}
	}
	changed := find(render(t, chart, append(flags, "--set=disks=2")...), "StatefulSet", "foci")
	if err := c.apply(t, namespace, changed, true); !strings.HasPrefix(fmt.Sprint(err), "422") {
		t.Errorf("the API server does not protect the immutable fields: %v", err)
	}
}
