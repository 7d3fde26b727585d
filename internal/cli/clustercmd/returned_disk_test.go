package clustercmd_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/foci-store/foci/internal/core/healing"
	"github.com/foci-store/foci/internal/operate/doctor"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/clitest"
	"github.com/foci-store/foci/internal/testing/testmain"
)

const keepDataAdvice = "to keep the old data, run foci healing off"

// TestReturnedDiskIsErasedLast lifts the reasons to keep a returned disk one after the other.
func TestReturnedDiskIsErasedLast(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newHealingCluster(t, 4, 0)
		c.foci("bucket create single --groups 2 --yes")
		dir := c.Nodes[0].Status().Backends[0].Dir
		c.isDead.Store(true)
		c.foci("healing set --disk-delay 1s")
		c.awaitVacant(healing.DiskFailed)
		segments := segmentsIn(dir)
		awaitKept := func(state, reason string) {
			t.Helper()
			clitest.Until(t, "the reason "+reason, func() error {
				b := c.Nodes[0].Status().Backends[0]
				if left := segmentsIn(dir); len(left) == 0 || !slices.Equal(left, segments) {
					t.Fatalf("the disk has the segments %q, want %q", left, segments)
				}
				if b.Disk != state || !strings.Contains(b.NotReady, reason) {
					return fmt.Errorf("the disk is %q: %s", b.Disk, b.NotReady)
				}
				return nil
			})
		}

		c.foci("healing off")
		c.foci("maintenance start n1 --for 1h")
		c.isDead.Store(false)
		awaitKept(report.DiskKept, "healing is off")
		c.foci(c.awaitRemedy(doctor.HealingWaits, "turn it on with foci healing on"))
		awaitKept(report.DiskKept, "maintenance")

		c.foci("healing set --disk-delay 1h")
		c.foci(c.awaitRemedy(doctor.HealingWaits, "run foci maintenance end"))
		c.check(c.Stop(0))
		c.check(c.Start(0))
		awaitKept(report.DiskReturned, "not yet worked for 1h")
		c.awaitOutput("status --json", keepDataAdvice)
		c.foci("healing off")
		awaitKept(report.DiskKept, "healing is off")
		c.foci("healing on")

		c.check(c.Stop(1)) // The bucket "single" becomes unreadable.
		c.eventually("healing set --disk-delay 1s")
		awaitKept(report.DiskKept, "may be unreadable")
		c.awaitRemedy(doctor.HealingWaits, "leave the disk as it is")
		c.refuses("backend refill --yes "+c.backend(0), "--accept-loss")
		awaitKept(report.DiskKept, "may be unreadable")

		c.check(c.Start(1))
		c.awaitHealing("the disk to be taken back", func(s *topology.HealingStatus) bool { return hasAction(s, "taking it back") && len(s.Backends) == 0 })
		awaitFindings(t, "the finding to go away", func(found []doctor.Finding) bool {
			return !slices.ContainsFunc(found, func(f doctor.Finding) bool { return f.Kind == doctor.HealingWaits })
		}, "-R", c.Addrs[0])
		c.checkWithoutGroup2()
	})
}
