package deploy

import (
	"fmt"
	"strings"
	"testing"
)

// slowRefills makes a refill of the test's data take seconds, as a refill of a large disk takes hours.
const slowRefills = `{buckets: [{name: docs, versioning: true}], settings: 'repair.rate = "1MiB"'}`

// holdMessage is part of the line that a pod logs if it delays its stop.
const holdMessage = "the cluster cannot spare it"

// TestKubelets takes a release through routine maintenance under S3 load. No acknowledged object may be lost, and
// requests may fail only while a machine is cut off.
func TestKubelets(t *testing.T) {
	withKubernetes(t, []image{fociImage}, func(k *kubernetes) {
		s := k.newStore("maintenance", "restricted")
		s.install(chart, fociImage, slowRefills)
		l := s.startLoad(10)

		t.Log("Each machine is replaced with its disks, as soon as the disruption budget allows.")
		k.mustKubectl("cordon", "machine-1", "machine-2", "machine-3")
		for _, pod := range []string{"foci-2", "foci-1"} {
			s.retireMachineOf(pod, l)
			s.giveEmptyVolume(pod)
		}
		s.retireMachineOf("foci-0", l)
		l.wantNoFailure("replacing machines")

		t.Log("A rollout starts while the first pod has no data. The last pod keeps serving until that pod is refilled.")
		last := s.uidOf("foci-2")
		s.helm("upgrade", "foci", chart, "--reuse-values", "--set-string=podAnnotations.rollout=1")
		s.awaitLine("foci-2", holdMessage)
		s.giveEmptyVolume("foci-0")
		s.awaitReplaced("foci-2", last)
		s.awaitHealthy()
		l.wantNoFailure("the rollout")

		t.Log("Six pods on three machines survive the loss of a machine.")
		s.scale(6)
		s.awaitHealthy()
		l.wantNoFailure("scaling")
		s.cutOff(s.machineOf("foci-1"), 6, l)
		l.stop()
		l.verify()
	})
}

// retireMachineOf adds a machine, evicts a pod, and discards the pod's machine. Like the upgrade of a node pool, it
// knows nothing about Foci, and relies on the disruption budget alone.
func (s *store) retireMachineOf(pod string, l *load) {
	l.reroute(s.k.addMachines(1)[0])
	old, uid := s.machineOf(pod), s.uidOf(pod)
	eviction := object{"apiVersion": "policy/v1", "kind": "Eviction", "metadata": object{"name": pod}}
	until(s.t, "the budget allows the eviction of "+pod, func() error {
		_, err := s.call("POST", s.path("pods/"+pod+"/eviction"), eviction)
		return err
	})
	if _, err := settledLayout(s.fociIn(pod)); err != nil {
		s.t.Fatalf("the budget has allowed the eviction of %s too early: %v", pod, err)
	}
	s.awaitReplaced(pod, uid)
	old.discard()
}

// giveEmptyVolume deletes the claim of a pod that waits for a discarded machine, so that the pod starts elsewhere.
func (s *store) giveEmptyVolume(pod string) {
	s.mustKubectl("delete", "persistentvolumeclaim/data-"+pod, "pod/"+pod)
}

// cutOff disconnects a machine, reads all objects through the remaining pods, and reconnects the machine.
func (s *store) cutOff(m *machine, replicas int, l *load) {
	var others []string
	for i := range replicas {
		if pod := fmt.Sprint("foci-", i); s.machineOf(pod) != m {
			others = append(others, pod)
		}
	}
	if len(others) != replicas*2/3 {
		s.t.Fatalf("the pods are not spread evenly: only %s are not on %s", strings.Join(others, ", "), m.name)
	}
	l.reroute(s.machineOf(others[0]))
	m.disconnect()
	s.awaitEndpoints(others...)
	l.verify()
	m.reconnect()
	s.awaitHealthy()
	l.endPhase("cutting off " + m.name)
}
