package deploy

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// volumesPerMachine is the number of local PersistentVolumes of each machine.
const volumesPerMachine = 6

// machine is a Kubernetes node. It has its own namespaces and cgroups within the enclosure.
type machine struct {
	k    *kubernetes
	n    int // n is between 1 and 9.
	name string
	disk string // disk holds the directories lib and log, which the machine mounts below /var.

	group cgroup
	init  *logged // init is nil while the machine is off.
}

// startMachines starts new machines with empty disks. The test can do other work while they boot.
func (k *kubernetes) startMachines(count int) []*machine {
	first := len(k.machines)
	for n := first + 1; n <= first+count; n++ {
		name := fmt.Sprint("machine-", n)
		m := &machine{k: k, n: n, name: name, disk: filepath.Join(k.top, name)}
		k.machines = append(k.machines, m)
		for i := range volumesPerMachine {
			m.addVolume(fmt.Sprint(name, "-", i))
		}
		run(k.t, "ip", "route", "add", fmt.Sprintf("10.244.%d.0/24", n), "via", m.ip())
		m.powerOn()
	}
	return k.machines[first:]
}

// awaitMachines waits until the machines are ready, and returns them.
func awaitMachines(machines []*machine) []*machine {
	for _, m := range machines {
		m.awaitReady()
	}
	return machines
}

func (m *machine) ip() string { return fmt.Sprint(controlIP, m.n) }

// addVolume creates a local PersistentVolume. Its directory belongs to root, so a pod depends on the kubelet to apply fsGroup.
func (m *machine) addVolume(name string) {
	check(m.k.t, os.MkdirAll(filepath.Join(m.disk, "lib/volumes", name), 0o755))
	here := object{"matchExpressions": []object{{"key": "kubernetes.io/hostname", "operator": "In", "values": []string{m.name}}}}
	m.k.must(m.k.t, "POST", "/api/v1/persistentvolumes", object{
		"metadata": object{"name": name, "labels": object{"machine": m.name}},
		"spec": object{
			"storageClassName": "local", "capacity": object{"storage": "100Gi"}, "accessModes": []string{"ReadWriteOnce"},
			"local": object{"path": "/var/lib/volumes/" + name}, "nodeAffinity": object{"required": object{"nodeSelectorTerms": []object{here}}},
		},
	})
}

func (m *machine) powerOn() {
	t := m.k.t
	cmd, group := hostCommand(t, m.name, fmt.Sprint("02:00:00:00:00:1", m.n), "testdata/kubelets/machine.sh", fmt.Sprint(m.n), m.disk)
	m.group = group
	cmd.Env = append(os.Environ(), "KUBECONFIG="+m.k.file("kubeconfig"), "IMAGES="+filepath.Join(m.k.top, "images"), fewCollections)
	var err error
	m.init, err = launch(cmd, m.disk+".log")
	check(t, err)
	t.Cleanup(m.powerOff)
}

// powerOff kills all processes of the machine at once.
func (m *machine) powerOff() {
	if m.init == nil {
		return
	}
	run(m.k.t, "ip", "link", "delete", m.name)
	m.init.kill()
	m.init = nil
	m.group.remove(m.k.t)
	run(m.k.t, "ip", "netns", "delete", m.name)
}

// discard removes the machine from the cluster, and erases its disk.
func (m *machine) discard() {
	m.powerOff()
	check(m.k.t, os.RemoveAll(m.disk))
	m.k.must(m.k.t, "DELETE", "/api/v1/nodes/"+m.name, nil)
	m.k.must(m.k.t, "DELETE", "/api/v1/persistentvolumes?labelSelector=machine="+m.name, nil)
}

// awaitReady waits until the scheduler may use the machine.
func (m *machine) awaitReady() {
	m.k.t.Helper()
	until(m.k.t, m.name+" is ready", func() error {
		node, err := m.k.call("GET", "/api/v1/nodes/"+m.name, nil)
		if err == nil && hasCondition(node, "Ready") && at(node, "spec", "taints") == nil {
			return nil
		}
		return fmt.Errorf("the conditions are %v (%v), and the machine has printed:\n%s", at(node, "status", "conditions"), err, m.init.output())
	})
}

// awaitRule waits until the machine's kube-proxy has a rule with a text, or has no such rule.
func (m *machine) awaitRule(text string, want bool) {
	m.k.t.Helper()
	until(m.k.t, "kube-proxy has updated its rules for "+text, func() error {
		rules, err := m.shell("nft list table ip kube-proxy")
		if err == nil && strings.Contains(rules, text) != want {
			err = fmt.Errorf("the rules are:\n%s", rules)
		}
		return err
	})
}

// disconnect makes the network drop all packets to and from the machine.
func (m *machine) disconnect() { run(m.k.t, "ip", "link", "set", m.name, "nomaster") }

func (m *machine) reconnect() { run(m.k.t, "ip", "link", "set", m.name, "master", "br0") }

// routeServices sends the test's connections to Services through this machine's kube-proxy.
func (m *machine) routeServices() {
	run(m.k.t, "ip", "route", "replace", "10.96.0.0/16", "via", m.ip())
}

// shell runs a script as root on the machine, outside any pod.
func (m *machine) shell(script string) (string, error) {
	out, err := exec.Command("nsenter", "--target", m.init.child(m.k.t), "--mount", "--pid", "--net", "--uts", "sh", "-ec", script).CombinedOutput()
	if err != nil {
		err = fmt.Errorf("%s on %s: %w: %s", script, m.name, err, out)
	}
	return string(out), err
}

func (m *machine) mustShell(script string) string {
	m.k.t.Helper()
	out, err := m.shell(script)
	check(m.k.t, err)
	return out
}
