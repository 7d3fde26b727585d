package clustercmd_test

import (
	"errors"
	"testing"

	"github.com/foci-store/foci/internal/operate/doctor"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testmain"
)

// TestTwoDeadNodesAsAdvised loses one node in each of two groups, so that some token ranges keep only one replica.
func TestTwoDeadNodesAsAdvised(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newHealingCluster(t, 10, 0) // In a smaller cluster, healing takes two dead nodes for a power cut.
		c.foci("healing set --disk-delay 1s --node-delay 2s")
		c.check(errors.Join(c.Stop(3), c.Stop(4)))
		lastResort := remedyTest{advice: []string{"only if that is impossible"}}
		found := awaitFindings(t, "a command for each node", func(found []doctor.Finding) bool { return len(lastResort.commands(found)) == 2 }, "-R", c.Addrs[0])
		for _, line := range lastResort.commands(found) {
			c.foci(line + " --yes")
		}
		c.awaitMoves()
		c.awaitFinding("")
		c.put("docs/new", "every group accepts writes")
		c.checkWithoutGroup2()
	})
}
