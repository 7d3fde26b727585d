package deploy

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/foci-store/foci/internal/base/release"
	"github.com/foci-store/foci/internal/operate/topology"
)

// TestKubeletsUpgrade upgrades both charts from 0.8.0, which speaks another protocol, as the upgrade page says. S3 clients
// and a pod with a volume keep writing, and no acknowledged write may be lost.
func TestKubeletsUpgrade(t *testing.T) {
	old := release.Since("0.8.0")[0]
	oldImage, oldDriver := releasedImage(old), releasedDriverImage(old)
	withKubernetes(t, append(sidecarImages(), oldImage, oldDriver, fociImage, driverImage), func(k *kubernetes) {
		v := &volumes{k.newStore("upgrade", "privileged")}
		v.pinPods(1, 2, 3)
		v.install(releasedChart(t, old), oldImage, "{buckets: [{name: docs, versioning: true}]}")
		v.helm("install", "csi", releasedDriverChart(t, old), "--wait", "--set=image="+oldDriver.name, "-f", valuesFile(t, driverValues))
		v.createClaim()
		v.startWriter("early", k.machines[0])
		l := v.startLoad(8)
		upgrade := []string{"upgrade", "foci", chart, "--reuse-values", "--set=image=" + fociImage.name, "--wait"}

		t.Log("The upgrade names the volume's mount, and stops no pod.")
		before := v.storagePods()
		err := v.tryHelm(upgrade...)
		t.Log(err)
		check(t, contains(fmt.Sprint(err), "csi-pvc-"))
		check(t, contains(fmt.Sprint(err), v.mounterOn(k.machines[0])))
		if after := v.storagePods(); after != before {
			t.Fatalf("the pods have changed from %s to %s", before, after)
		}
		v.awaitProgress("early")

		t.Log("The driver's upgrade ends the old mounts.")
		v.helm("upgrade", "csi", driverChart, "--reuse-values", "--set=image="+driverImage.name)
		until(t, "the old mounters have stopped", func() error {
			return lacks(v.mustKubectl("get", "pods", "-l", mounterLabel+",!"+protocolLabel, "-o", "name"), "mounter")
		})
		l.endPhase("before the upgrade")

		// Helm's timeout is below holdSeconds, so the upgrade fails if an old pod delays its stop.
		t.Log("All pods restart together.")
		v.helm(upgrade...)
		v.awaitRollout()
		l.verify()
		if failures := l.endPhase("the upgrade"); len(failures) > 0 {
			t.Logf("the first failure is %v, and the last is %v", failures[0], failures[len(failures)-1])
		}
		for i := range 3 {
			check(t, contains(v.exec(fmt.Sprint("foci-", i), "version"), release.Version))
		}
		v.endMaintenance()
		check(t, lacks(v.mustKubectl("get", "jobs,roles,serviceaccounts", "-o", "name"), "foci-upgrade"))

		t.Log("The writer gets a new mount by itself, and has kept every synced line.")
		v.startReader("auditor", k.machines[2])
		v.awaitProgress("early")
		v.verify("auditor")
		l.stop()
		l.verify()
	})
}

// storagePods returns the identity of each pod of the storage chart, and the time of its deletion.
func (s *store) storagePods() string {
	return s.mustKubectl("get", "pods", "-l", "app=foci", "-o", "jsonpath={.items[*].metadata.uid} {.items[*].metadata.deletionTimestamp}")
}

// endMaintenance checks that the upgrade has started a maintenance, and that healing has moved no data.
func (s *store) endMaintenance() {
	var state topology.HealingStatus
	check(s.t, json.NewDecoder(strings.NewReader(s.exec("foci-0", "healing", "--json"))).Decode(&state))
	if len(state.Maintenance) != 1 || len(state.Backends) > 0 {
		s.t.Errorf("the state of healing is %+v", state)
	}
	s.exec("foci-0", "maintenance", "end")
}
