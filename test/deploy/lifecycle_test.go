package deploy

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/foci-store/foci/internal/testing/testmain"
)

const lifecycleValues = `
buckets: [{name: docs, versioning: true}, {name: scratch}]
users:
  - {name: app, rights: docs=r, secret: users, secretKeyKey: app}
  - {name: temp, rights: "*=r", secret: users, secretKeyKey: temp}
  - {name: late, rights: "*=r", secret: missing}
`

// testLifecycle takes a release with the default shape through install, upgrade, scaling and reinstall.
func testLifecycle(t *testing.T, c *controlPlane) {
	in := newInstallation(t, c, "lifecycle", "restricted")
	in.putSecret("users", map[string]string{"app": "first-secret\n", "temp": "temp-secret"})
	in.helm("install", chart, lifecycleValues)
	keys := in.keys()
	root := func(ordinal int) s3User {
		return newS3User(t, in.s3Addr(ordinal), keys["accessKey"], keys["secretKey"], nil)
	}
	check(t, root(0).putBatch("installed"))
	check(t, newS3User(t, in.s3Addr(2), "app", "first-secret", nil).hasBatches("installed"))
	if got := status(http.DefaultClient, "http://"+in.consoleAddr(1)+"/healthz"); got != http.StatusOK {
		t.Errorf("the console responds with %d", got)
	}
	in.checkMetrics(keys["metrics.token"])
	in.checkRights()

	t.Log("An upgrade applies the changed secret, and keeps the administrator's changes.")
	in.exec(0, "user", "rm", "temp")
	check(t, root(1).RemoveBucket(t.Context(), "scratch"))
	in.putSecret("users", map[string]string{"app": "second-secret", "temp": "temp-secret"})
	in.helm("upgrade", chart, lifecycleValues+`settings: 'repair.rate = "1GiB"'`)
	in.awaitRollout()
	check(t, newS3User(t, in.s3Addr(0), "app", "second-secret", nil).hasBatches("installed"))
	check(t, newS3User(t, in.s3Addr(0), "app", "first-secret", nil).isRefused())
	check(t, newS3User(t, in.s3Addr(0), "temp", "temp-secret", nil).isRefused())
	if exists, err := root(0).BucketExists(t.Context(), "scratch"); exists || err != nil {
		t.Errorf("the removed bucket exists: %v, %v", exists, err)
	}

	in.scaleUpAndDown(root, automatic)
	in.shrinkTooFar(root, automatic)

	t.Log("An uninstall also stops a pod that waits to drain.")
	last := in.pod(2)
	in.scale(2)
	last.awaitLine(t, "the cluster refuses to shrink to 2 pods")
	_, err := helm(t, c.dir, "uninstall", "foci", "-n", in.namespace)
	check(t, err)
	in.awaitNoPods()

	t.Log("A reinstall restores the deleted Secret from the volumes, and refills the lost volume of the first pod.")
	in.remove("secrets/foci-keys", "persistentvolumeclaims/data-foci-0")
	in.helm("install", chart, lifecycleValues+`settings: 'repair.rate = "1GiB"'`)
	for _, field := range []string{"cluster.key", "metrics.token", "accessKey", "secretKey"} {
		if got := in.keys()[field]; got != keys[field] || got == "" {
			t.Errorf("%s has changed", field)
		}
	}
	awaitLayout(t, in.pod(0).env, automatic(threePods))
	check(t, root(0).hasBatches("installed", "grown"))
	check(t, newS3User(t, in.s3Addr(0), "temp", "temp-secret", nil).isRefused())
}

const (
	threePods = "[1 2 3] foci-0:1 foci-1:2 foci-2:3"
	fourPods  = "3 replicas foci-0 foci-1 foci-2 foci-3"
)

// scaleUpAndDown scales from three pods to five, to three, and to four.
func (in *installation) scaleUpAndDown(root func(ordinal int) s3User, placed shape) {
	t, env := in.t, in.pod(0).env
	t.Log("New pods add themselves, and surplus pods drain.")
	in.scale(5)
	in.awaitRollout()
	awaitLayout(t, env, placed(threePods+" foci-3:1 foci-4:2"))
	check(t, root(4).putBatch("grown"))
	surplus := in.pod(3)
	in.scale(3)
	surplus.wait(t, true)
	in.awaitRollout()
	check(t, contains(surplus.output(), "the node has left the layout"))
	awaitLayout(t, env, placed(threePods))
	check(t, root(0).hasBatches("installed", "grown"))

	t.Log("A drained pod joins again with its old volume.")
	in.scale(4)
	in.awaitRollout()
	awaitLayout(t, env, placed(threePods+" foci-3:1"))
}

// shrinkTooFar scales from four pods to two, which the cluster refuses, and then to three.
func (in *installation) shrinkTooFar(root func(ordinal int) s3User, placed shape) {
	t, env := in.t, in.pod(0).env
	t.Log("A pod that the third replica needs keeps serving until replicas is raised again.")
	last, surplus := in.pod(2), in.pod(3)
	in.scale(2)
	surplus.awaitLine(t, "replicas was lowered")
	last.awaitLine(t, "the cluster refuses to shrink to 2 pods")

	t.Log("Neither a second SIGTERM nor a denied request to the API stops that pod.")
	check(t, last.cmd.Process.Signal(syscall.SIGTERM))
	binding := "/apis/rbac.authorization.k8s.io/v1/namespaces/" + in.namespace + "/rolebindings/foci-node"
	subjects := list(in.must(t, "GET", binding, nil), "subjects")
	in.must(t, "PATCH", binding, object{"subjects": nil})
	last.awaitLine(t, "the pod cannot read replicas")
	check(t, root(2).hasBatches("installed", "grown"))
	awaitLayout(t, env, placed(threePods+" foci-3:1"))
	in.must(t, "PATCH", binding, object{"subjects": subjects})
	in.scale(3)
	last.wait(t, true)
	awaitLayout(t, env, placed(threePods))
	in.awaitRollout()
	check(t, root(2).hasBatches("installed", "grown"))
}

// testSwitch scales a release with manual placement, and then switches its placement in both directions.
func testSwitch(t *testing.T, c *controlPlane) {
	in := newInstallation(t, c, "switch", "restricted")
	in.helm("install", chart, `{groups: 3, buckets: [{name: docs}], settings: 'repair.rate = "1GiB"'}`)
	keys := in.keys()
	root := func(ordinal int) s3User {
		return newS3User(t, in.s3Addr(ordinal), keys["accessKey"], keys["secretKey"], nil)
	}
	check(t, root(0).putBatch("installed"))
	if testmain.Size(false, true) {
		in.scaleUpAndDown(root, manual)
	} else { // testLifecycle covers the fifth pod and the return of a drained pod.
		in.scale(4)
		in.awaitRollout()
		awaitLayout(t, in.pod(0).env, threePods+" foci-3:1")
		check(t, root(3).putBatch("grown"))
	}
	in.shrinkTooFar(root, manual)

	t.Log("An upgrade does not switch, and the pods name the command that does.")
	in.helm("upgrade", chart, "placement: automatic", "--reuse-values")
	in.awaitRollout()
	in.pod(0).awaitLine(t, "run foci layout placement automatic")
	env := in.pod(0).env
	awaitLayout(t, env, threePods)
	in.exec(0, "layout", "placement", "automatic", "--yes")
	in.scale(4)
	in.awaitRollout()
	awaitLayout(t, env, fourPods)

	t.Log("The fourth pod, whose disk has a backend of each group, loses its volume under either placement.")
	for _, placement := range []string{"manual", "automatic"} {
		in.exec(0, "layout", "placement", placement, "--yes")
		lost := in.pod(3)
		in.remove("persistentvolumeclaims/data-foci-3", "pods/foci-3")
		lost.wait(t, true)
		until(t, "the new pod is ready", func() error {
			return contains(fmt.Sprint(status(http.DefaultClient, fmt.Sprintf("http://%s:%d/readyz", podIP(3), in.port+1))), "200")
		})
		in.exec(0, "node", "can-stop", "foci-1", "--wait")
	}
	awaitLayout(t, env, fourPods)

	t.Log("The pods give up a replica only after an administrator has confirmed that.")
	last := in.pod(2)
	in.scale(2)
	last.awaitLine(t, "run foci node remove foci-2 foci-3")
	in.exec(0, "node", "remove", "foci-2", "foci-3", "--yes")
	last.awaitLine(t, "the node has left the layout")
	in.awaitRollout()
	check(t, root(0).hasBatches("installed", "grown"))
}

// checkMetrics scrapes a pod with the token to which the ServiceMonitor refers.
func (in *installation) checkMetrics(token string) {
	r, err := http.NewRequest("GET", fmt.Sprintf("http://%s:%d/metrics", podIP(0), in.port+1), nil)
	check(in.t, err)
	r.Header.Set("Authorization", "Bearer "+token)
	response, err := http.DefaultClient.Do(r)
	check(in.t, err)
	if response.Body.Close(); response.StatusCode != http.StatusOK {
		in.t.Errorf("the metrics respond with %s", response.Status)
	}
}

// checkRights checks that the chart's Role grants no more than the pods need.
func (in *installation) checkRights() {
	token, err := in.accountToken("foci-node")
	check(in.t, err)
	other := object{"apiVersion": "v1", "kind": "Secret", "metadata": object{"name": "other"}}
	for _, q := range []struct {
		method, path string
		body         any
	}{
		{"GET", in.path("secrets"), nil},
		{"GET", in.path("secrets/users"), nil},
		{"POST", in.path("secrets"), other},
		{"PATCH", in.path("secrets/other?fieldManager=test"), other},
		{"DELETE", in.path("secrets/foci-keys"), nil},
		{"DELETE", in.path("pods/other"), nil},
		{"PATCH", in.setPath(), object{}},
		{"GET", "/api/v1/nodes/node-0", nil},
	} {
		if _, err := in.callAs(token, q.method, q.path, q.body); !strings.HasPrefix(fmt.Sprint(err), "403") {
			in.t.Errorf("%s %s: the result is %v, want status 403", q.method, q.path, err)
		}
	}
}

// testGrowsInZones grows one pod to three with helm template alone. It then checks that old volumes prevent a new cluster.
func testGrowsInZones(t *testing.T, c *controlPlane, placement string, placed shape) {
	in := newInstallation(t, c, "zones-"+placement, "restricted")
	disks := 1
	values := func(replicas int) string {
		return fmt.Sprintf(`{placement: %s, replicas: %d, disks: %d, zones: [%s], buckets: [{name: docs}], rootUser: {secret: root}, settings: 'repair.rate = "1GiB"'}`,
			placement, replicas, disks, strings.Join(zones, ", "))
	}
	root := func(ordinal int) s3User { return newS3User(t, in.s3Addr(ordinal), "owner", "owner-secret", nil) }
	in.putSecret("root", map[string]string{"accessKey": "owner", "secretKey": "owner-secret"})
	in.sync(values(1))
	in.awaitRollout()
	check(t, root(0).putBatch("alone"))

	t.Log("The first pod gains a disk, and two pods join.")
	in.must(t, "DELETE", in.setPath(), object{"propagationPolicy": "Orphan"})
	until(t, "the StatefulSet is gone", func() error {
		_, err := in.call("GET", in.setPath(), nil)
		return contains(fmt.Sprint(err), "404")
	})
	disks = 2
	in.sync(values(3))
	in.remove("pods/foci-0")
	in.awaitRollout()
	grown := placed("[1 2 3] foci-0:2 foci-0:2 foci-1:3 foci-1:3 foci-2:1 foci-2:1")
	awaitLayout(t, in.pod(0).env, grown)
	check(t, root(0).hasBatches("alone"))
	if placement == "manual" && testmain.Size(true, false) {
		return // The case with automatic placement covers the remaining steps, and testSwitch covers a refill with manual placement.
	}
	key := in.keys()["cluster.key"]

	t.Log("The first pod has lost its volumes, and the Secret is gone. Alone, the pod must not create a cluster.")
	in.must(t, "DELETE", in.setPath(), nil)
	in.awaitNoPods()
	in.remove("secrets/foci-keys", "persistentvolumeclaims/data-foci-0", "persistentvolumeclaims/disk2-foci-0")
	in.sync(values(1))
	in.pod(0).awaitLine(t, "no pod mounts the volume claim data-foci-1")
	in.sync(values(3))
	in.awaitRollout()
	awaitLayout(t, in.pod(0).env, grown)
	if in.keys()["cluster.key"] != key {
		t.Error("the cluster key has changed")
	}
	check(t, root(0).hasBatches("alone"))

	t.Log("With the Secret but without any volume, a pod must not serve an empty store under the old identity.")
	in.must(t, "DELETE", in.setPath(), nil)
	in.awaitNoPods()
	in.remove("persistentvolumeclaims")
	in.sync(values(1))
	in.pod(0).awaitLine(t, "if all volumes were deleted on purpose")
	wantClosed(t, in.s3Addr(0))
}

// testReleasedChart upgrades an installation of the chart of 0.4.0, whose layout and keys the user has created.
func testReleasedChart(t *testing.T, c *controlPlane) {
	in := newInstallation(t, c, "released", "baseline")
	dir := t.TempDir()
	layout(t, dir, "foci-0", fmt.Sprint(podIP(0), ":", in.port))
	given := map[string]string{"metrics.token": strings.Repeat("x", 32)}
	for _, name := range []string{"layout.json", "cluster.key"} {
		given[name] = read(t, filepath.Join(dir, name))
	}
	in.putSecret("foci", given)
	in.helm("install", releasedChart(t, chartReleases[0]), "replicas: 1")
	admin := []string{fmt.Sprint("FOCI_REMOTE=", podIP(0), ":", in.port), "FOCI_CREDENTIAL=" + filepath.Join(dir, "admin.credential")}
	write(t, filepath.Join(dir, "batch/0"), "released")
	_, err := runFoci(admin, "cp", filepath.Join(dir, "batch/0"), "foci://docs/old")
	check(t, err)

	t.Log("Neither the first nor a later upgrade opens an endpoint, not even in a new pod.")
	for last, values := range []string{"replicas: 1", `{replicas: 2, groups: 1, settings: 'repair.rate = "1GiB"'}`} {
		in.helm("upgrade", chart, values)
		in.awaitRollout()
		wantClosed(t, in.s3Addr(0), in.consoleAddr(0), in.s3Addr(last), in.consoleAddr(last))
		if got, err := runFoci(admin, "get", "docs/old"); got != "released" {
			t.Fatalf("the object holds %q: %v", got, err)
		}
		if keys := in.keys(); keys["cluster.key"] != given["cluster.key"] || keys["secretKey"] != "" {
			t.Error("the pods have another cluster key, or have generated a user")
		}
	}
	awaitLayout(t, admin, "[1] foci-0:1 foci-1:1")

	t.Log("A TLS secret asks for S3. The same upgrade drains a pod.")
	// The pod borrows the API server's certificate, which is valid for 127.0.0.1.
	trusting := c.http.Transport.(*http.Transport).Clone()
	trusting.TLSClientConfig.ServerName = "127.0.0.1"
	in.putSecret("tls", map[string]string{"tls.crt": c.ca, "tls.key": read(t, filepath.Join(c.dir, "apiserver.key"))})
	in.putSecret("root", map[string]string{"accessKey": "owner", "secretKey": "owner-secret"})
	in.helm("upgrade", chart, "{replicas: 1, s3: {tlsSecret: tls}, rootUser: {secret: root}}")
	in.awaitRollout()
	check(t, newS3User(t, in.s3Addr(0), "owner", "owner-secret", trusting).putBatch("upgraded"))
	wantClosed(t, in.consoleAddr(0))
	awaitLayout(t, admin, "[1] foci-0:1")
	check(t, contains(in.exec(0, "get", "docs/old"), "released"))
	in.replaceGivenCluster()
}

// replaceGivenCluster puts the files of another cluster into the Secret foci.
func (in *installation) replaceGivenCluster() {
	t := in.t
	t.Log("The pod refuses the keys of another cluster.")
	other := t.TempDir()
	layout(t, other, "foci-0", fmt.Sprint(podIP(0), ":", in.port))
	in.putSecret("foci", map[string]string{"layout.json": read(t, filepath.Join(other, "layout.json")), "cluster.key": read(t, filepath.Join(other, "cluster.key"))})
	running := in.pod(0)
	in.remove("pods/foci-0")
	running.wait(t, true)
	until(t, "the new pod fails", func() error { return contains(in.pod(0).output(), "describes another cluster") })
	in.pod(0).wait(t, false)

	t.Log("With an empty volume and without the pods' Secret, the pod starts the given cluster.")
	failed := in.pod(0)
	in.remove("secrets/foci-keys", "persistentvolumeclaims/data-foci-0", "pods/foci-0")
	until(t, "the next pod starts", func() error {
		if p := in.pod(0); p != failed {
			return contains(p.output(), `"msg":"started"`)
		}
		return errors.New("the failed pod still exists")
	})
	_, err := runFoci(in.pod(0).env, "node", "ls", "--credential", filepath.Join(other, "admin.credential"))
	check(t, err)
}

func wantClosed(t *testing.T, addrs ...string) {
	t.Helper()
	for _, addr := range addrs {
		if conn, err := net.Dial("tcp", addr); err == nil {
			conn.Close()
			t.Errorf("%s accepts connections", addr)
		}
	}
}
