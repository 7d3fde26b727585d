package clustercmd_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/core/route"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/operate/doctor"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/clitest"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testports"
)

// statusWhen runs foci status until done accepts the result.
func (c *faultyCluster) statusWhen(what string, done func(*doctor.Summary) bool) (s *doctor.Summary) {
	c.t.Helper()
	clitest.Until(c.t, what, func() error {
		_, out, errs := c.try("status --json", "")
		s = new(doctor.Summary)
		if json.Unmarshal([]byte(out), s) != nil || !done(s) {
			return fmt.Errorf("%s%s", out, errs)
		}
		return nil
	})
	return s
}

// revocation waits for the note of an accepted risk, and returns the command in its remedy.
func (c *faultyCluster) revocation() (line string) {
	c.t.Helper()
	c.statusWhen("an accepted risk", func(s *doctor.Summary) bool {
		for _, n := range s.Notes {
			if n.Accepted {
				line = advisedCommand(&n, "run foci ")
			}
		}
		return line != ""
	})
	return line
}

func TestAcceptRisk(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newFaultyCluster(t)
		c.foci("bucket create scratch --groups 1,2 --yes")
		accept := c.advised("to accept this risk")
		c.refuses(accept+" 00000000", "no finding has this ID")
		c.awaitFinding(doctor.Redundancy)
		c.prints(accept, "accepted: redundancy: bucket scratch")
		c.awaitFinding("")
		c.foci(c.revocation())
		c.awaitFinding(doctor.Redundancy)

		c.foci(accept)
		c.foci("bucket create valuable --groups 1,2 --yes") // A further bucket makes the risk worse.
		c.refuses(accept, "may have ended or changed")
		c.foci(c.advised("to accept this risk"))
		c.awaitFinding("")
		c.foci("doctor revoke --all")
		c.awaitFinding(doctor.Redundancy)
	})
}

// TestSingleMachineAsAdvised grows one node from one disk to four.
func TestSingleMachineAsAdvised(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := &faultyCluster{t: t, Cluster: clitest.StartGroups(t, 1, func(_ int, cfg *node.Config) { cfg.FillRate = unlimitedRate })}
		for g := 2; g <= 4; g++ {
			c.foci(fmt.Sprintf("backend add n1 --group %d --dir disk%d --wait", g, g))
		}
		c.foci("layout erasure 3+1 --yes")
		c.foci("bucket create photos")
		c.put("photos/kept", keptContent)
		c.foci(c.advised("store three copies with"))
		c.awaitFinding("")
		c.statusWhen("a note about the machine", func(s *doctor.Summary) bool { return strings.Contains(fmt.Sprint(s.Notes), "the only storage node") })
		c.prints("get --read all photos/kept", keptContent)
	})
}

func TestStatusFigures(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newFaultyCluster(t)
		c.foci("user add ann")
		c.foci("fs create home")
		for _, g := range []string{"1", "2"} { // No group holds all objects.
			c.foci("bucket create only" + g + " --groups " + g)
			c.put("only"+g+"/key", "12345")
		}
		hasContent := func(s *doctor.Summary) bool {
			u := s.Capacity.UserData
			return u != nil && u.FileSystemBytes > 0 && *u == status.Content{Objects: 3, Bytes: int64(len(keptContent) + 10), FileSystemBytes: u.FileSystemBytes}
		}
		replicated := c.statusWhen("the users' objects", func(s *doctor.Summary) bool { return hasContent(s) && s.Capacity.Room != nil }).Capacity
		if replicated.Objects <= 3 || replicated.Room.Redundancy != "3 replicas" {
			t.Errorf("got %+v with %+v; the field objects must still include Foci's own records", replicated, replicated.Room)
		}
		c.foci("layout erasure 2+1 --yes")
		c.statusWhen("twice the room", func(s *doctor.Summary) bool {
			r := s.Capacity.Room
			return r != nil && r.Redundancy == "code 2+1" && r.Total > replicated.Room.Total*19/10 && r.Total < replicated.Room.Total*21/10
		})
		c.check(c.Stop(2))
		c.statusWhen("an unknown room", func(s *doctor.Summary) bool { return hasContent(s) && s.Capacity.Room == nil })
	})
}

func TestNodeListShowsTheCurrentAddress(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		var moved []route.Bind
		c := &faultyCluster{t: t, Cluster: clitest.StartGroups(t, 2, func(_ int, cfg *node.Config) { cfg.Addresses = moved })}
		addr, err := route.ParseAddress(testports.Addr(t) + ":2-0")
		c.check(err)
		moved = []route.Bind{{Addr: addr}}
		c.check(c.Stop(1))
		c.check(c.Start(1))
		clitest.Until(t, "the new address", func() error {
			if _, out, _ := c.try("node ls", ""); !strings.Contains(out, addr.String()) {
				return fmt.Errorf("got %s", out)
			}
			return nil
		})
	})
}
