package deploy

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
)

var threeNames = []string{"foci-0", "foci-1", "foci-2"}

// TestKubeletsOutages checks that the Service follows the pods' health, and that a release recovers from each kind of
// outage without an operator.
func TestKubeletsOutages(t *testing.T) {
	withKubernetes(t, []image{fociImage}, func(k *kubernetes) {
		s := k.newStore("outages", "restricted")
		s.pinPods(1, 2, 3)
		s.install(chart, fociImage, `{buckets: [{name: docs}], zones: [zone-1, zone-2, zone-3], disks: 2, diskLimit: 2GiB}`)
		l := s.startLoad(2)

		t.Log("A pod that reaches no peer leaves the Service, and the budget protects the other pods.")
		s.machineOf("foci-1").blockMesh()
		s.awaitEndpoints("foci-0", "foci-2")
		l.verify()
		until(t, "the budget refuses an eviction", func() error { return contains(fmt.Sprint(s.evict("foci-0", "?dryRun=All")), "429") })

		t.Log("An operator reaches the console and the metrics when no pod is ready.")
		s.machineOf("foci-2").blockMesh()
		s.awaitEndpoints()
		s.checkOperatorAccess()
		s.machineOf("foci-1").unblockMesh()
		s.machineOf("foci-2").unblockMesh()
		s.awaitHealthy()
		l.endPhase("pods without peers")

		for _, pods := range [][]string{threeNames[1:], threeNames} {
			t.Log("These pods restart together, and serve once they are ready:", pods)
			s.restart(pods, "--grace-period=1")
			for _, pod := range threeNames {
				check(t, s.userAt(s.ipOf(pod)+":9000").putBatch(pod))
			}
			l.verify()
			l.endPhase("restarting pods")
		}

		t.Log("Pods that are all deleted together do not wait for each other.")
		s.restart(threeNames)
		s.awaitHealthy()
		l.endPhase("deleting all pods")

		t.Log("All machines lose their power.")
		for _, m := range k.machines {
			m.powerOff()
		}
		for _, m := range k.machines {
			m.powerOn()
		}
		l.verify()
		s.awaitHealthy()
		l.endPhase("the power cut")
		l.stop()

		t.Log("An uninstall also stops a pod that the cluster cannot spare.")
		s.machineOf("foci-1").blockMesh()
		s.awaitEndpoints("foci-0", "foci-2")
		s.remove("pods/foci-0")
		s.awaitLine("foci-0", holdMessage)
		s.helm("uninstall", "foci")
		s.awaitNoPods()
	})
}

// restart deletes pods together, and waits until their replacements are ready.
func (s *store) restart(pods []string, flags ...string) {
	s.t.Helper()
	var resources []string
	for _, pod := range pods {
		resources = append(resources, "pods/"+pod)
	}
	s.delete(resources, flags...)
	until(s.t, "the new pods are ready", func() error { return s.allReady(pods) })
}

// blockMesh drops the traffic between the machine's pods and their peers. The kubelet and S3 clients still reach the pods.
func (m *machine) blockMesh() {
	m.mustShell(`nft 'table ip cut { chain forward { type filter hook forward priority -10; tcp dport 1025 drop; tcp sport 1025 drop; }; }'`)
}

func (m *machine) unblockMesh() { m.mustShell("nft delete table ip cut") }

// checkOperatorAccess opens the console as the docs say, and scrapes a pod at its address in the headless Service.
func (s *store) checkOperatorAccess() {
	t := s.t
	forward := s.k.kubectlCommand(t.Context(), "-n", s.namespace, "port-forward", "service/foci-console", "9001")
	startLogged(t, forward, s.file("port-forward.log")).awaitLine(t, "Forwarding from")
	if got := status(http.DefaultClient, "http://127.0.0.1:9001/login"); got != http.StatusOK {
		t.Errorf("the console responds with %d", got)
	}
	scrape := []string{"exec", "foci-0", "--", "wget", "-qO-", "--header", "Authorization: Bearer " + strings.TrimSpace(s.keys()["metrics.token"])}
	check(t, contains(s.mustKubectl(append(scrape, "http://foci-0.foci."+s.namespace+".svc.cluster.local:9100/metrics")...), "foci_"))
}
