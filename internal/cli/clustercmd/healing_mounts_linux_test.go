package clustercmd_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/operate/doctor"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testcluster"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/test/process"
)

// TestOutgrownRoomAsAdvised takes group 3 from one disk to two, fills the disks, and follows both remedies.
func TestOutgrownRoomAsAdvised(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	if !process.InPrivateMounts(t) {
		return
	}
	bubble.Test(t, func(t *testing.T) {
		m := newMountedCluster(t, "foci")
		smallDisk := func() string {
			disk := m.newDisk()
			m.check(unix.Mount("", disk, "", unix.MS_REMOUNT, "size=104m")) // The reserve takes 64 MiB.
			return disk
		}
		m.insert(smallDisk())
		m.startWith(newMountedCluster(t, "foci"))
		c := &healingCluster{faultyCluster: &m.faultyCluster}
		c.awaitOutput("status --json", `"groups 1,2,3","why":"without a spare disk`)
		awaitFindings(t, "the note to be no finding", noFindings, "-R", c.Addrs[0])
		c.foci("backend add n3 --group 3 --wait --dir " + smallDisk())
		c.awaitOutput("healing", "groups 1,2: without a spare disk")

		outgrow := func() { c.putObjects(foci.All, numbered("docs/large/", 160, strings.Repeat("x", 256<<10))) }
		outgrow()
		collect := c.awaitRemedy(doctor.NoRebuild, freeRoomAdvice)
		c.eventually("node can-stop n3")
		c.foci("rm -r --yes docs/large")
		c.foci(collect)
		awaitFindings(t, "the deletion to end the finding", noFindings, "-R", c.Addrs[0])

		outgrow()
		add := c.awaitRemedy(doctor.NoRebuild, addRoomAdvice)
		c.foci(strings.Replace(add, "DIR", smallDisk(), 1))
		awaitFindings(t, "the new disk to end the finding", noFindings, "-R", c.Addrs[0])

		m.pull()
		c.foci("healing set --disk-delay 1s")
		c.awaitHealing("the rebuild that the forecast has promised", func(s *topology.HealingStatus) bool {
			return len(s.Backends) == 1 && s.Backends[0].State == topology.BackendVacant
		})
		m.checkObjects()
	})
}

// startWith is like start, but the second node uses the mount point of other.
func (c *mountedCluster) startWith(other *mountedCluster) {
	mounts := []*mountedCluster{other, c}
	c.Cluster = testcluster.Start(c.t, testcluster.Config{Tables: testcluster.Nodes(3), Groups: 3, Change: func(i int, cfg *node.Config) {
		cfg.CompareEvery, cfg.HistoryAge, cfg.FillRate = -1, -1, unlimitedRate
		useFewPoints(cfg.Layout)
		if i > 0 {
			cfg.FS, cfg.Backends, cfg.HungAfter = vfs.OS(), []node.Backend{{Dir: mounts[i-1].dir}}, 5*time.Second
		}
	}})
	c.t.Cleanup(func() { _ = c.Close() })
	c.foci("bucket create docs")
	c.write(foci.All)
}

// TestTwoDeadDisksAsAdvised replaces the disks of two of three groups with blank disks. The first time, one old disk turns
// out to be readable. The second time, the operator accepts the loss.
func TestTwoDeadDisksAsAdvised(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	if !process.InPrivateMounts(t) {
		return
	}
	bubble.Test(t, func(t *testing.T) {
		c, other := newMountedCluster(t, "foci"), newMountedCluster(t, "foci")
		old := c.newDisk()
		c.insert(old)
		other.insert(c.newDisk())
		c.startWith(other)
		h := &healingCluster{faultyCluster: &c.faultyCluster}
		c.foci("healing set --disk-delay 1s")

		replaceBoth := func() []doctor.Finding {
			other.pull()
			c.pull()
			h.awaitHealing("both disks to fail", func(s *topology.HealingStatus) bool { return len(s.Waits) == 2 })
			other.insert(c.newDisk())
			c.insert(c.newDisk())
			return awaitFindings(t, "every remedy to offer the old disks first", func(found []doctor.Finding) bool {
				return len(found) > 0 && !slices.ContainsFunc(found, func(f doctor.Finding) bool {
					first, _, _ := strings.Cut(f.Remedy, "--accept-loss")
					return !strings.Contains(first, "to lose nothing, mount the old disk") || strings.Contains(f.Why, "wait until")
				})
			}, "-R", c.Addrs[0])
		}
		keepUsing := func() {
			awaitFindings(t, "the findings to go away", noFindings, "-R", c.Addrs[0])
			c.awaitMoves()
			c.write(foci.All)
			c.checkObjects()
			h.eventually("repair run --wait")
			h.eventually("node can-stop n1")
		}

		// # Recover from two dead disks
		replaceBoth()
		c.pull()
		c.insert(old)
		keepUsing()

		for _, line := range (remedyTest{advice: []string{"only if that is impossible"}}).commands(replaceBoth()) {
			c.foci(line + " --yes")
		}
		keepUsing()
		c.Addrs[0] = c.Addrs[1]
		c.check(c.Stop(0)) // The refilled disks must have everything.
		c.wantObjects(foci.Quorum, segmentObjects(0, c.written))
	})
}
