package deploy

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

const (
	mounterLabel  = "app.kubernetes.io/component=mounter"
	protocolLabel = "foci-store.github.io/protocol"
)

// The scripts of the pods. Each container has the whole volume at /data, a subPath directory at /dir, a subPath file at
// /file, and a directory of the machine at /evidence. A container exits when the volume fails, and the kubelet restarts it.
const (
	// startScript leaves evidence if a path is not a mount of the volume.
	startScript = `trap exit TERM
for path in /data /dir /file; do grep -q " $path fuse.foci " /proc/mounts || touch /evidence/stray-$HOSTNAME; done
`
	// writerScript appends unique lines to two files, and records each line on the machine once the line is durable.
	writerScript = `start=$(cat /proc/sys/kernel/random/uuid) n=0
while sleep 0.5; do
  n=$((n + 1))
  cat /file >/dev/null
  for file in /data/$HOSTNAME /dir/$HOSTNAME; do echo $start-$n >>$file; sync $file; done
  echo $start-$n >>/evidence/synced-$HOSTNAME
done`
	readerScript = `while sleep 0.5; do stat -f /data /dir /file >/dev/null; done`
)

// volumes is a storage release with the CSI driver and the claim "shared" in its namespace.
type volumes struct{ *store }

// createClaim creates the claim, and the file for the pods' subPath.
func (v *volumes) createClaim() {
	v.must(v.t, "POST", v.path("persistentvolumeclaims"), object{
		"metadata": object{"name": "shared"},
		"spec":     object{"storageClassName": "foci", "accessModes": []string{"ReadWriteMany"}, "resources": object{"requests": object{"storage": "1Gi"}}},
	})
	// The scheduler can miss the binding of a waiting pod's claim, and then tries again only after five minutes.
	v.mustKubectl("wait", "persistentvolumeclaim/shared", "--for=jsonpath={.status.phase}=Bound", "--timeout", patience.String())
	v.createPod("setup", v.k.machines[0], "Never", "mkdir /data/dir; echo text >/data/file", false)
	v.mustKubectl("wait", "pod/setup", "--for=jsonpath={.status.phase}=Succeeded", "--timeout", patience.String())
	v.deletePods("setup")
}

// createPod creates a pod that uses the claim as a user with an fsGroup.
func (v *volumes) createPod(name string, m *machine, restart, script string, readOnly bool, mounts ...object) {
	evidence := filepath.Join(m.disk, "lib/evidence")
	check(v.t, errors.Join(os.MkdirAll(evidence, 0o777), os.Chmod(evidence, 0o777)))
	v.must(v.t, "POST", v.path("pods"), object{
		"metadata": object{"name": name, "labels": object{"name": name}},
		"spec": object{
			"nodeSelector": object{"kubernetes.io/hostname": m.name}, "restartPolicy": restart,
			"securityContext": object{"runAsUser": 1000, "fsGroup": 2000},
			"containers": []object{{
				"name": "main", "image": pauseImage.name, "command": []string{"sh", "-ec", script},
				"volumeMounts": append(mounts, object{"name": "evidence", "mountPath": "/evidence"}, object{"name": "shared", "mountPath": "/data"}),
			}},
			"volumes": []object{
				{"name": "shared", "persistentVolumeClaim": object{"claimName": "shared", "readOnly": readOnly}},
				{"name": "evidence", "hostPath": object{"path": "/var/lib/evidence"}},
			},
		},
	})
}

var subPaths = []object{{"name": "shared", "mountPath": "/dir", "subPath": "dir"}, {"name": "shared", "mountPath": "/file", "subPath": "file"}}

func (v *volumes) startWriter(name string, m *machine) {
	v.t.Helper()
	v.createPod(name, m, "Always", startScript+writerScript, false, subPaths...)
	v.awaitProgress(name)
}

func (v *volumes) startReader(name string, m *machine) {
	v.t.Helper()
	v.createPod(name, m, "Always", startScript+readerScript, true, subPaths...)
	v.awaitReader(name, "early")
}

// synced returns the lines that a writer has made durable.
func (v *volumes) synced(writer string) (lines []string) {
	for _, m := range v.k.machines {
		content, _ := os.ReadFile(filepath.Join(m.disk, "lib/evidence/synced-"+writer)) // Only the writer's machine has the file.
		lines = append(lines, strings.Fields(string(content))...)
	}
	return lines
}

// awaitProgress waits until each writer has synced several more lines.
func (v *volumes) awaitProgress(writers ...string) {
	v.t.Helper()
	for _, writer := range writers {
		goal := len(v.synced(writer)) + 3
		until(v.t, writer+" makes progress", func() error {
			v.wantOwnDisksUnused()
			if got := len(v.synced(writer)); got < goal {
				return fmt.Errorf("it has synced %d of %d lines", got, goal)
			}
			return nil
		})
	}
}

func (v *volumes) wantOwnDisksUnused() {
	v.t.Helper()
	for _, m := range v.k.machines {
		for _, pattern := range []string{"lib/evidence/stray-*", "lib/kubelet/pods/*/volumes/*csi/*/mount/*", "lib/kubelet/pods/*/volume-subpaths/pvc-*/*/*/*"} {
			check(v.t, noFiles(m, pattern))
		}
	}
}

// awaitReader waits until a read-only pod sees all lines that a writer has synced so far, and checks that the pod cannot write.
func (v *volumes) awaitReader(reader, writer string) {
	v.t.Helper()
	want := v.synced(writer)
	for _, file := range []string{"/data/" + writer, "/dir/" + writer} {
		until(v.t, reader+" reads "+file, func() error {
			content, err := v.kubectl("exec", reader, "--", "cat", file)
			got := strings.Fields(content)
			if i := slices.IndexFunc(want, func(line string) bool { return !slices.Contains(got, line) }); err == nil && i >= 0 {
				return fmt.Errorf("the line %s is missing", want[i])
			}
			return err
		})
	}
	// The runtime makes the container's mounts read-only in any case, so check the driver's mount.
	target := fmt.Sprintf("/var/lib/kubelet/pods/%s/volumes/*csi/*/mount", v.uidOf(reader))
	_, err := v.machineOf(reader).shell("cd " + target + "; touch new")
	check(v.t, contains(fmt.Sprint(err), "Read-only file system"))
}

// verify checks that a reader sees the lines of all writers.
func (v *volumes) verify(reader string) {
	v.t.Helper()
	records, err := filepath.Glob(filepath.Join(v.k.top, "machine-*/lib/evidence/synced-*"))
	if err != nil || len(records) == 0 {
		v.t.Fatalf("no writer has a record: %v", err)
	}
	for _, record := range records {
		v.awaitReader(reader, strings.TrimPrefix(filepath.Base(record), "synced-"))
	}
}

// deletePods returns when the kubelet has unpublished the pods' volumes.
func (v *volumes) deletePods(names ...string) {
	v.t.Helper()
	v.wantOwnDisksUnused()
	v.mustKubectl(append([]string{"delete", "pod"}, names...)...)
}
