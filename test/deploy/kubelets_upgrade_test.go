package deploy

import (
	"fmt"
	"testing"

	"github.com/foci-store/foci/internal/base/release"
)

// TestKubeletsUpgrade upgrades six pods of 0.5.0 under S3 load, rolls back, and upgrades again. Each machine holds
// two groups until the test corrects the placement. The feature gate copies a node's zone label to its pods.
func TestKubeletsUpgrade(t *testing.T) {
	const replicas = 6
	released := release.Since("0.5.0")[0]
	oldImage := releasedImage(released)
	withKubernetes(t, []image{oldImage, fociImage}, func(k *kubernetes) {
		s := k.newStore("upgrade", "restricted")
		s.pinPods(1, 1, 2, 2, 3, 3)
		s.install(releasedChart(t, released), oldImage, fmt.Sprintf(`{replicas: %d, disks: 2, buckets: [{name: docs, versioning: true}]}`, replicas))
		l := s.startLoad(8)
		upgrade := func() {
			s.helm("upgrade", "foci", chart, "--reuse-values", "--set=image="+fociImage.name, "--wait")
			s.awaitRollout()
		}

		// Pods of 0.5.0 stall requests while DNS has a peer's old address, so requests may fail during these rollouts.
		upgrade()
		l.endPhase("the upgrade")
		s.helm("rollback", "foci", "--wait")
		s.awaitRollout()
		check(t, contains(s.exec("foci-0", "version"), released.Version))
		l.verify()
		l.endPhase("the rollback")
		upgrade()
		s.exec("foci-0", "upgrade", "finalize", "--yes")
		l.endPhase("the second upgrade")
		check(t, contains(s.exec("foci-0", "nodes"), "zone-3"))

		t.Log("Doctor names the command that corrects the placement.")
		_, err := s.fociIn("foci-0")("doctor")
		check(t, contains(fmt.Sprint(err), "foci layout spread"))
		t.Log(s.exec("foci-0", "layout", "spread", "--yes", "--wait"))
		s.awaitHealthy()
		l.wantNoFailure("correcting the placement")
		for _, m := range k.machines {
			s.exec("foci-0", "node", "can-stop", "--machine", m.name, "--wait")
			s.cutOff(m, replicas, l)
		}

		t.Log("The cluster stays manual until an administrator switches it.")
		check(t, contains(s.exec("foci-0", "layout", "placement"), "the placement is manual"))
		t.Log(s.exec("foci-0", "layout", "placement", "automatic", "--yes", "--wait"))
		s.awaitHealthy()
		l.wantNoFailure("the switch")
		s.cutOff(k.machines[0], replicas, l)
	}, "--feature-gates=PodTopologyLabelsAdmission=true")
}
