package deploy

import (
	"fmt"
	"strings"
	"testing"
)

// slowRefills stretches a refill of the test's data to seconds, to imitate the long refill of a large disk.
const slowRefills = `{diskLimit: 2GiB, buckets: [{name: docs, versioning: true}], settings: 'repair.rate = "1MiB"'}`

// holdMessage is part of the line that a pod logs if it delays its stop.
const holdMessage = "the cluster cannot spare it"

// TestKubelets takes a release through routine maintenance under S3 load. No acknowledged object may be lost, and
// requests may fail only until Kubernetes notices that a machine is cut off.
func TestKubelets(t *testing.T) {
	withKubernetes(t, []image{fociImage}, func(k *kubernetes) {
		s := k.newStore("maintenance", "restricted")
		s.pinPods(1, 2, 3)
		replacements := k.startMachines(3)
		s.install(chart, fociImage, slowRefills)
		l := s.startLoad(12) // A refill of 12 MiB outlasts two readiness probes.

		t.Log("Each machine is replaced with its disks, as soon as the disruption budget allows.")
		l.reroute(awaitMachines(replacements)[0])
		k.mustKubectl("cordon", "machine-1", "machine-2", "machine-3")
		s.pinPods(4, 5, 6)
		for _, pod := range []string{"foci-2", "foci-1"} {
			s.retireMachineOf(pod, "foci-0")
			s.giveEmptyVolume(pod)
		}
		s.retireMachineOf("foci-0", "foci-1")
		l.wantNoFailure("replacing machines")

		t.Log("A rollout starts while the first pod has no data. The last pod keeps serving until that pod is refilled.")
		s.freezeDNS("foci-1", "foci-2")
		last := s.uidOf("foci-2")
		s.helm("upgrade", "foci", chart, "--reuse-values", "--set-string=podAnnotations.rollout=1")
		s.awaitLine("foci-2", holdMessage)
		s.giveEmptyVolume("foci-0")
		fourth := k.startMachines(1)[0]
		s.awaitReplaced("foci-2", last)
		s.awaitRollout()
		check(t, s.userAt(s.ipOf("foci-0")+":9000").putBatch("stale DNS"))
		l.wantNoFailure("the rollout")
		k.overrideDNS("")

		t.Log("Four pods on four machines share the data, and survive the loss of the machine that has a part of every group.")
		fourth.awaitReady()
		s.pinPod(3, fourth.n)
		s.scale(4)
		s.awaitHealthy()
		until(t, "all pods store data", func() error { return layoutIs(s.fociIn("foci-0"), fourPods) })
		l.wantNoFailure("scaling")
		s.cutOff(fourth, 4, l)
		l.stop()
		l.verify()
	})
}

func TestKubeletsScale(t *testing.T) { scaleSixPods(t, "diskLimit: 2GiB", automatic) }

func TestKubeletsScaleManual(t *testing.T) { scaleSixPods(t, "groups: 3", manual) }

// scaleSixPods creates a cluster of six pods whose ordinals do not match their machines, and lowers and raises replicas.
func scaleSixPods(t *testing.T, value string, placed shape) {
	withKubernetes(t, []image{fociImage}, func(k *kubernetes) {
		s := k.newStore("scale", "restricted")
		s.pinPods(1, 2, 3, 2, 3, 1)
		s.install(chart, fociImage, "{replicas: 6, buckets: [{name: docs}], "+value+"}")
		l := s.startLoad(8)
		s.awaitHealthy()
		s.cutOff(k.machines[1], 6, l)
		s.scale(3)
		s.awaitHealthy()
		until(t, "three pods store the data", func() error { return layoutIs(s.fociIn("foci-0"), placed(threePods)) })
		l.wantNoFailure("lowering replicas")
		s.scale(6)
		s.awaitHealthy()
		l.wantNoFailure("raising replicas")
		s.cutOff(k.machines[1], 6, l)
		l.verify()
	})
}

// retireMachineOf evicts a pod, and discards the pod's machine. Like the upgrade of a node pool, it relies on the
// disruption budget alone. It then asks another pod whether a refill was still running.
func (s *store) retireMachineOf(pod, other string) {
	old, uid := s.machineOf(pod), s.uidOf(pod)
	until(s.t, "the budget allows the eviction of "+pod, func() error { return s.evict(pod, "") })
	l, err := showLayout(s.fociIn(other))
	check(s.t, err)
	if len(l.Moves) > 0 {
		s.t.Fatalf("the budget has allowed the eviction of %s during the moves %+v", pod, l.Moves)
	}
	s.awaitReplaced(pod, uid)
	old.discard()
}

// freezeDNS makes cluster DNS keep the present addresses of some pods, like a cache that never expires. With the
// usual cache, a node that waits for DNS would only be slow, and the test would not notice.
func (s *store) freezeDNS(pods ...string) {
	var hosts strings.Builder
	for _, pod := range pods {
		fmt.Fprintf(&hosts, "%s %s.foci.%s.svc.cluster.local\n", s.ipOf(pod), pod, s.namespace)
	}
	s.k.overrideDNS(hosts.String())
}

// giveEmptyVolume deletes the claim of a pod that waits for a discarded machine, so that the pod starts elsewhere.
func (s *store) giveEmptyVolume(pod string) {
	s.delete([]string{"persistentvolumeclaims/data-" + pod, "pods/" + pod})
}

// cutOff disconnects a machine. Once the Service has dropped the machine's pods, every request must succeed, and every
// object must be readable. cutOff then reconnects the machine.
func (s *store) cutOff(m *machine, replicas int, l *load) {
	var others []string
	for i := range replicas {
		if pod := fmt.Sprint("foci-", i); s.machineOf(pod) != m {
			others = append(others, pod)
		}
	}
	router := s.machineOf(others[0])
	l.reroute(router)
	rule := fmt.Sprintf("dnat to 10.244.%d.", m.n)
	router.awaitRule(rule, true)
	m.disconnect()
	s.awaitEndpoints(others...)
	router.awaitRule(rule, false)
	l.endPhase("cutting off " + m.name)
	l.verify()
	l.wantNoFailure("without " + m.name)
	m.reconnect()
	s.awaitHealthy()
	l.endPhase("reconnecting " + m.name)
}
