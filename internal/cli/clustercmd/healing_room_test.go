package clustercmd_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/healing"
	"github.com/foci-store/foci/internal/operate/doctor"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/clitest"
	"github.com/foci-store/foci/internal/testing/testmain"
)

const (
	addRoomAdvice  = "add a spare disk with foci disk add"
	freeRoomAdvice = "free its space with foci gc"
)

// diskReserve is the space that a backend keeps free.
const diskReserve = 64 << 20

// pinnedObjects is the number of large objects whose keys belong to the disk that fails.
var pinnedObjects = testmain.Size(1, 2)

// newCrampedCluster stores large objects, and lets the disk of n1 fail while n4 lacks the room for a rebuild.
func newCrampedCluster(t *testing.T) (c *healingCluster, largeKeys []string) {
	stored := int64(3 * pinnedObjects * foci.MaxPayload)
	spare := stored / 2
	c = newHealingCluster(t, 4, 0)
	content := strings.Repeat("x", foci.MaxPayload+1)
	for i := 0; c.logBytes(3) < stored; i++ {
		name := foci.Name{Bucket: "docs", Key: fmt.Sprint("large/", i)}
		_, owner, _ := c.Nodes[0].Layout().Owner(1, foci.ObjectID(name))
		if isPinned := owner == c.Nodes[0].ID(); isPinned == (len(largeKeys) < pinnedObjects) {
			largeKeys = append(largeKeys, name.String())
			c.objects[name.String()] = content
			c.put(name.String(), content)
		}
	}
	c.disk.capacity.Store(c.logBytes(3) + spare + diskReserve)
	c.isDead.Store(true)
	c.awaitRemedy(doctor.FailedDisk, "healing rebuilds the data on other disks")
	c.foci("healing set --disk-delay 1s")
	return c, largeKeys
}

func (c *healingCluster) logBytes(node int) int64 {
	return int64(c.Nodes[node].Status().Backends[0].LogBytes)
}

func TestDeletingMakesRoomForARebuild(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, largeKeys := newCrampedCluster(t)
		c.awaitRemedy(doctor.HealingWaits, "50% of the deleted objects over 4 MiB keep their space")
		collect := c.awaitRemedy(doctor.HealingWaits, "of the data and run foci gc")
		c.foci("maintenance start --for 1h") // The rebuild must not release the pinned objects before they are measured.
		for _, key := range largeKeys {
			c.foci("rm " + key)
			delete(c.objects, key)
		}
		awaitObjects := func(want int64) {
			t.Helper()
			clitest.Until(t, fmt.Sprint("group 2 to store ", want, " large objects"), func() error {
				_, out, errs := c.try(collect, "")
				if got := c.logBytes(1) / foci.MaxPayload; got != want {
					return fmt.Errorf("it stores %d: %s%s", got, out, errs)
				}
				return nil
			})
		}
		awaitObjects(int64(pinnedObjects))
		c.foci("maintenance end")
		c.awaitVacant(healing.DiskFailed)
		awaitObjects(0)
		if testmain.Size(false, true) { // TestHealingRebuildsAFailedDisk makes this check in every run.
			c.checkProduct()
		}
		c.checkWithoutGroup2()
	})
}

func TestNewDiskMakesRoomForARebuild(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, _ := newCrampedCluster(t)
		add := c.awaitRemedy(doctor.HealingWaits, "add a disk to group 1 with foci disk add")
		c.foci(strings.NewReplacer("NODE", "n1", "DIR", "new-disk").Replace(add))
		c.awaitVacant(healing.DiskFailed)
		if testmain.Size(false, true) { // TestHealingRebuildsAFailedDisk makes this check in every run.
			c.checkProduct()
		}
		c.checkWithoutGroup2()
	})
}

// Healing estimates the size of a rebuild from the disks that work, so a few large records can exceed the room. The target
// then refuses a record although its free space is above the margin.
func TestTargetWithoutRoomForARecordEndsItsMove(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newHealingCluster(t, 4, 0)
		content := strings.Repeat("x", foci.MaxPayload)
		for i, stored := 0, 0; stored < 2; i++ {
			name := foci.Name{Bucket: "docs", Key: fmt.Sprint("large/", i)}
			if _, owner, _ := c.Nodes[0].Layout().Owner(1, foci.ObjectID(name)); owner == c.Nodes[0].ID() {
				c.objects[name.String()] = content
				c.putObjects(foci.All, map[string]string{name.String(): content})
				stored++
			}
		}
		c.disk.capacity.Store(c.logBytes(3) + foci.MaxPayload*3/2 + diskReserve)
		c.isDead.Store(true)
		c.awaitRemedy(doctor.FailedDisk, "healing rebuilds the data on other disks")
		c.foci("healing set --disk-delay 1s")
		c.awaitHealing("the move to end", func(s *topology.HealingStatus) bool { return hasAction(s, "is nearly full") })
		c.eventually("backend add n1 --group 1 --dir new-disk")
		c.awaitVacant(healing.DiskFailed)
		c.checkWithoutGroup2()
	})
}
