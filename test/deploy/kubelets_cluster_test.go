package deploy

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// controlIP is the address of the control plane, of cluster DNS and of the test's own clients.
const controlIP = "10.200.0.1"

// kubernetes is a real cluster in an enclosure: a control plane with all controllers and the scheduler, CoreDNS with a
// cache of 30 s, and machines that each run containerd, a kubelet and kube-proxy.
type kubernetes struct {
	*controlPlane
	t        *testing.T
	top      string     // top is the enclosure's writable directory.
	machines []*machine // machines lists all machines that the cluster has had.
}

const corefile = `cluster.local:53 {
	bind %s
	hosts %s {
		ttl 30
		reload 1s
		fallthrough
	}
	kubernetes cluster.local {
		kubeconfig %s test
		ttl 30
	}
	cache 30
}
`

// withKubernetes runs a scenario on a new cluster of three machines that have the given images.
func withKubernetes(t *testing.T, images []image, scenario func(*kubernetes), apiServerFlags ...string) {
	top := encloseKubelets(t, append(images, pauseImage))
	if top == "" {
		return
	}
	if routes := run(t, "ip", "route", "show", "default"); routes != "" {
		t.Fatalf("the enclosure has a route out: %s", routes)
	}
	c := startAPIServer(t, controlIP, 6443,
		append(apiServerFlags, "--service-cluster-ip-range", "10.96.0.0/16", "--kubelet-preferred-address-types", "InternalIP")...)
	k := &kubernetes{controlPlane: c, t: t, top: top}
	common := []string{"--kubeconfig", c.file("kubeconfig"), "--secure-port", "0", "--leader-elect=false"}
	c.start(t, "kube-controller-manager", append(common, "--root-ca-file", c.file("apiserver.crt"), "--flex-volume-plugin-dir", c.file("flex"),
		"--node-monitor-grace-period", "20s", "--node-monitor-period", "2s", "--pvclaimbinder-sync-period", "2s", "--kube-api-qps", "200")...)
	c.start(t, "kube-scheduler", common...)
	k.overrideDNS("")
	write(t, c.file("Corefile"), fmt.Sprintf(corefile, controlIP, c.file("hosts"), c.file("kubeconfig")))
	c.start(t, "coredns", "-conf", c.file("Corefile"))
	c.must(t, "POST", "/apis/storage.k8s.io/v1/storageclasses", object{
		"metadata":    object{"name": "local", "annotations": object{"storageclass.kubernetes.io/is-default-class": "true"}},
		"provisioner": "kubernetes.io/no-provisioner", "volumeBindingMode": "WaitForFirstConsumer",
	})
	awaitMachines(k.startMachines(3))
	k.machines[0].routeServices()
	defer k.reportFailure()
	scenario(k)
}

// overrideDNS makes cluster DNS serve the lines of a hosts file instead of the pods' real addresses.
func (k *kubernetes) overrideDNS(hosts string) { write(k.t, k.file("hosts"), hosts) }

func (k *kubernetes) kubectlCommand(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "kubectl", args...)
	cmd.Env = append([]string{"HOME=" + k.dir, "KUBECONFIG=" + k.file("kubeconfig"), "PATH=" + os.Getenv("PATH")}, toolEnv...)
	return cmd
}

// kubectl runs kubectl, and returns its output even if it fails. It kills a kubectl that hangs, so that the error names the command.
func (k *kubernetes) kubectl(args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	cmd := k.kubectlCommand(ctx, args...)
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("kubectl %s: %w: %s%s", strings.Join(args, " "), err, out, &stderr)
	}
	return string(out), err
}

func (k *kubernetes) mustKubectl(args ...string) string {
	k.t.Helper()
	out, err := k.kubectl(args...)
	check(k.t, err)
	return out
}

// machine returns the machine with the given name.
func (k *kubernetes) machine(name string) *machine {
	k.t.Helper()
	for _, m := range k.machines {
		if m.name == name {
			return m
		}
	}
	k.t.Fatalf("there is no machine %q", name)
	return nil
}

// reportFailure logs the state of the cluster if the test has failed.
func (k *kubernetes) reportFailure() {
	if !k.t.Failed() {
		return
	}
	for _, what := range []string{"nodes,pods,pvc,pdb", "events"} {
		out, err := k.kubectl("get", what, "--all-namespaces", "-o", "wide")
		k.t.Logf("%s (%v):\n%s", what, err, lastLines(out, 40))
	}
	for _, m := range k.machines {
		for _, pattern := range []string{"log/kubelet.log", "log/pods/*/*/*.log"} {
			logs, _ := filepath.Glob(filepath.Join(m.disk, pattern)) // The patterns are valid.
			for _, path := range logs {
				content, _ := os.ReadFile(path) // The kubelet may have removed the file.
				k.t.Logf("%s:\n%s", strings.TrimPrefix(path, k.top), lastLines(string(content), 25))
			}
		}
	}
}

// hasCondition reports whether a condition of a pod or a node is true.
func hasCondition(manifest any, kind string) bool {
	for _, c := range list(manifest, "status", "conditions") {
		if text(c, "type") == kind {
			return text(c, "status") == "True"
		}
	}
	return false
}
