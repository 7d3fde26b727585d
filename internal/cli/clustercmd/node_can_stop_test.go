package clustercmd_test

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/clitest"
	"github.com/foci-store/foci/internal/testing/testcluster"
	"github.com/foci-store/foci/internal/testing/testmain"
)

func (c *faultyCluster) awaitReadiness(i int, want string) {
	c.t.Helper()
	clitest.Until(c.t, fmt.Sprintf("the probe reports %q", want), func() error {
		if got := c.Nodes[i].Unready(); got != want {
			return fmt.Errorf("the probe reports %q", got)
		}
		return nil
	})
}

func TestCanStop(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newFaultyCluster(t)
		if out := c.foci("node can-stop n1 --wait"); out != "n1 can be stopped now\n" {
			t.Errorf("the output is %q", out)
		}
		c.refuses("node can-stop n1 n2 --wait", "waiting will not help")
		c.refuses("node can-stop", "name the nodes")
		c.refuses("node can-stop n9", "is not in the layout")
		c.refuses("node can-stop --machine nowhere", "machine")

		t.Log("A full disk leaves its node ready, but the other nodes are needed for writes.")
		c.disk.capacity.Store(1)
		c.try("put --ack all docs/more", "content")
		c.refuses("node can-stop n2", "of node n3 takes no writes")
		c.awaitReadiness(2, "")
		c.disk.capacity.Store(0)

		c.check(c.Stop(2))
		status, out, errs := c.try("node can-stop n2 --json", "")
		if status == command.StatusDone || !strings.Contains(out, `"can_stop":false,"waiting_helps":true`) || !strings.Contains(out, "node n3 is down") {
			t.Errorf("status %d: %s%s", status, out, errs)
		}
		c.check(c.Start(2))
		c.foci("node can-stop n2 --wait")
	})
}

func TestCanStopByPlace(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		// The nodes n1 and n4 are in the same group. The first machine has a default name.
		places := []layout.Place{{Machine: "db1-5f3a09c2", Zone: "west"}, {Machine: "db2", Zone: "west"}, {Machine: "db3", Zone: "east"}, {Machine: "db1-5f3a09c2", Zone: "west"}}
		c := &faultyCluster{t: t}
		c.Cluster = testcluster.Start(t, testcluster.Config{Tables: testcluster.Nodes(4), Groups: 3, Change: func(i int, cfg *node.Config) {
			cfg.Place = places[i]
		}})
		// The flags skip a node that is not reachable yet. Each of these two commands waits for all other groups.
		c.foci("node can-stop n2 --wait")
		c.foci("node can-stop n3 --wait")
		c.prints("node can-stop --machine db1-5f3a09c2 --wait", "n1, n4 can be stopped now")
		c.prints("node can-stop --machine db1 --wait", "n1, n4 can be stopped now")
		c.prints("node can-stop --zone east --wait", "n3 can be stopped now")
		c.refuses("node can-stop --zone west --wait", "n1, n2, n4 cannot be stopped without an outage")
		c.refuses("node can-stop --machine db2 --zone east", "n2, n3 cannot be stopped without an outage")
		c.refuses("node can-stop --machine db", "no running node reports this machine")

		c.check(c.Stop(3))
		c.refuses("node can-stop --machine db2", "node n4 is down")
		c.prints("node can-stop --machine db1 --wait", "n1 can be stopped now")

		t.Log("A node without a zone may be in any zone.")
		places[3].Zone = ""
		c.check(c.Start(3))
		c.prints("node can-stop --machine db2 --wait", "n2 can be stopped now")
		c.refuses("node can-stop --zone east", "does not report its zone")
	})
}

// TestStuckRefillEndsWithAcceptedLoss follows the recipe for a refill that has too few sources.
func TestStuckRefillEndsWithAcceptedLoss(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newFaultyCluster(t)
		for i := range c.Nodes {
			c.awaitReadiness(i, "")
		}
		c.check(errors.Join(c.Stop(1), c.Stop(2)))
		for _, i := range []int{1, 2} {
			c.restartAfter(i, os.RemoveAll)
		}
		for _, i := range []int{1, 2} {
			c.foci("backend refill --yes " + c.backend(i))
		}
		for _, i := range []int{1, 2} {
			c.awaitReadiness(i, "a backend is being refilled")
		}
		c.refuses("node can-stop n1", "no quorum")
		for _, i := range []int{1, 2} {
			c.foci("backend refill --accept-loss --yes " + c.backend(i))
		}
		for _, i := range []int{1, 2} {
			c.awaitReadiness(i, "")
		}
		c.foci("node can-stop n1 --wait")
		if got := c.foci("get docs/kept"); got != keptContent {
			t.Errorf("the content is %q", got)
		}
	})
}
