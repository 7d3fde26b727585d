package deploy

import (
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// TestKubeletsVolumes takes the CSI driver through upgrades and failures while pods write to one volume. The pods must
// recover, must keep every synced line, and must never see a machine's own disk. Stand-ins replace the sidecars.
func TestKubeletsVolumes(t *testing.T) {
	// The first image stands for an earlier release with the same protocol.
	old := driverImage
	old.name += "-earlier"
	images := append(sidecarImages(), fociImage, driverImage, old)
	withKubernetes(t, images, func(k *kubernetes) {
		v := &volumes{k.newStore("volumes", "privileged")}
		first, second := k.machines[0], k.machines[1]
		v.install(chart, fociImage, "{}")
		v.helm("install", "csi", driverChart, "--wait", "--set=image="+old.name, "-f", valuesFile(t, driverValues))
		v.createClaim()
		v.startWriter("early", first)
		v.upgradeWhileWriting("early")

		t.Log("A pod loses its mount, and the kubelet restarts.")
		v.killMount(first)
		restartKubelet(first)
		v.startWriter("neighbor", first)
		v.awaitProgress("early", "neighbor")

		t.Log("A deleted mounter pod gets the new image. Pods on two machines share the volume.")
		v.mustKubectl("delete", "pod", v.mounterOn(second))
		v.startWriter("shared", second)
		v.startReader("reader", second)
		check(t, lacks(v.mustKubectl("get", "pod", v.mounterOn(second), "-o", "jsonpath={.spec.containers[0].image}"), old.name))

		t.Log("The mount processes are killed, under the old and under the new mounter.")
		v.killMount(first)
		v.killMount(second)
		v.awaitProgress("neighbor", "shared")
		v.awaitReader("reader", "neighbor")
		v.deletePods("early", "neighbor", "shared")

		t.Log("The mounter is killed, and the kubelet restarts.")
		v.startWriter("orphan", second)
		second.mustShell(fmt.Sprintf("kill -9 $(awk '/^PPid:/ {print $2}' /proc/%s/status)", v.mountPID(second)))
		restartKubelet(second)
		v.startWriter("late", second)
		v.awaitProgress("orphan")
		v.awaitReader("reader", "late")
		v.deletePods("orphan", "reader")

		v.killMountWithoutCluster(second, "late")

		t.Log("The machine loses power.")
		second.powerOff()
		second.powerOn()
		second.awaitReady()
		v.awaitProgress("late")

		v.startReader("auditor", k.machines[2])
		v.deletePods("late")
		v.verify("auditor")
		v.deletePods("auditor")
		v.awaitCleanup()
	})
}

// upgradeWhileWriting upgrades the driver. No mounter and no container of the writer may restart.
func (v *volumes) upgradeWhileWriting(writer string) {
	const identity = "jsonpath={.items[*].metadata.uid} {.items[*].status.containerStatuses[*].containerID}"
	containers := func() string {
		return v.mustKubectl("get", "pods", "-l", mounterLabel, "-o", identity) + v.mustKubectl("get", "pods", "-l", "name="+writer, "-o", identity)
	}
	before := containers()
	v.helm("upgrade", "csi", driverChart, "--wait", "--reuse-values", "--set=image="+driverImage.name)
	v.mustKubectl("rollout", "status", "daemonset/csi-node", "--timeout", patience.String()) // Helm 3 tolerates one unready pod.
	v.awaitProgress(writer)
	if after := containers(); after != before {
		v.t.Fatalf("the containers have changed from %s to %s", before, after)
	}
}

// killMountWithoutCluster lets the kubelet restart a container while no new mount is possible.
func (v *volumes) killMountWithoutCluster(m *machine, writer string) {
	v.t.Log("The mount process is killed while the cluster is unreachable.")
	container := func() any { return at(v.pod(writer), "status", "containerStatuses", 0) }
	restarts := at(container(), "restartCount")
	m.mustShell(fmt.Sprintf("nft 'add table ip cut; add chain ip cut forward { type filter hook forward priority 0; }; add rule ip cut forward ip saddr %s drop'",
		text(v.pod(v.mounterOn(m)), "status", "podIP")))
	v.killMount(m)
	until(v.t, "the kubelet tries to restart the container", func() error {
		if now := container(); at(now, "restartCount") == restarts && at(now, "state", "waiting") == nil {
			return fmt.Errorf("the container's state is %v", at(now, "state"))
		}
		return nil
	})
	v.wantOwnDisksUnused()
	m.mustShell("nft delete table ip cut")
	v.awaitProgress(writer)
}

// mounterOn returns the name of a machine's mounter pod.
func (v *volumes) mounterOn(m *machine) string {
	return v.mustKubectl("get", "pods", "-l", mounterLabel, "--field-selector", "spec.nodeName="+m.name, "-o", "jsonpath={.items[0].metadata.name}")
}

// mountPID returns the machine's newest mount process. The mounter shares the machine's PID namespace.
func (v *volumes) mountPID(m *machine) string {
	found := regexp.MustCompile(`"msg":"mounted".*"pid":(\d+)`).FindAllStringSubmatch(v.mustKubectl("logs", v.mounterOn(m)), -1)
	if len(found) == 0 {
		v.t.Fatalf("the mounter of %s has logged no mount", m.name)
	}
	return found[len(found)-1][1]
}

func (v *volumes) killMount(m *machine) { m.mustShell("kill -9 " + v.mountPID(m)) }

// restartKubelet ends the machine's kubelet. The script machine.sh restarts the kubelet.
func restartKubelet(m *machine) { m.mustShell("kill -9 $(pgrep -x kubelet)") }

// awaitCleanup deletes the claim, and waits until no mount, attachment, recorded request or volume is left.
func (v *volumes) awaitCleanup() {
	until(v.t, "the volume is unstaged and detached", func() error {
		err := lacks(v.mustKubectl("get", "volumeattachments", "-o", "name"), "csi-")
		for _, m := range v.k.machines {
			err = errors.Join(err, lacks(m.mustShell("cat /proc/mounts"), "fuse.foci"), noFiles(m, "lib/foci-csi/*/published/*"))
		}
		return err
	})
	v.mustKubectl("delete", "persistentvolumeclaim", "shared")
	until(v.t, "the volume is deleted", func() error {
		return errors.Join(lacks(v.mustKubectl("get", "persistentvolumes", "-o", "name"), "pvc-"), lacks(v.exec("foci-0", "fs", "ls"), "csi-pvc-"))
	})
}

func lacks(text, unwanted string) error {
	for line := range strings.Lines(text) {
		if strings.Contains(line, unwanted) {
			return fmt.Errorf("found %q", line)
		}
	}
	return nil
}

// noFiles checks that a pattern matches nothing on a machine's own disk. The test does not see the machine's mounts.
func noFiles(m *machine, pattern string) error {
	found, err := filepath.Glob(filepath.Join(m.disk, pattern))
	if len(found) > 0 {
		return fmt.Errorf("the disk of %s has %q", m.name, found)
	}
	return err
}
