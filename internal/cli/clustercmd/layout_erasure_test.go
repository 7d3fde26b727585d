package clustercmd_test

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/foci-store/foci/internal/operate/doctor"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testmain"
)

func TestConversionWaitsForShardsAndChecksSpace(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newFaultyCluster(t)
		const size = 8 << 20
		c.put("docs/large", strings.Repeat("x", size))
		c.refuses("bucket set docs --erasure 2+1", "pass --yes")
		c.prints("bucket set docs --erasure 2+1 --yes --wait", "bucket docs has erasure code 2+1")
		c.prints("bucket stat docs", "(12.0MiB)", "1.50", "(nodes share a disk)")
		c.disk.capacity.Store(size)
		c.refuses("bucket set docs --erasure off", "on node n3")
	})
}

// awaitFinding waits until the doctor reports a finding of the given kind, or no finding at all if the kind is empty.
func (c *faultyCluster) awaitFinding(kind doctor.Kind) {
	c.t.Helper()
	awaitFindings(c.t, "the finding "+string(kind), func(found []doctor.Finding) bool {
		return kind == "" && len(found) == 0 || slices.ContainsFunc(found, func(f doctor.Finding) bool { return f.Kind == kind })
	}, "-R", c.Addrs[0])
}

func TestLostShardsAsAdvised(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newFaultyCluster(t)
		c.put("docs/large", strings.Repeat("x", 5<<20))
		c.foci("bucket set docs --erasure 2+1 --yes --wait")
		c.restartAfter(1, os.RemoveAll)
		c.restartAfter(2, os.RemoveAll)
		c.foci("backend refill --accept-loss --yes " + c.backend(1))
		c.foci("backend refill --accept-loss --yes --wait " + c.backend(2))
		c.awaitMoves()
		c.awaitFinding(doctor.MissingShards)
		c.refuses("bucket check docs", "2 versions: 1 unreadable")
		c.refuses("repair run --wait", "shards are missing on 2 backends")
		c.foci("rm docs/large")
		c.foci("gc")
		c.awaitFinding("")
		c.foci("repair run --wait")
	})
}

func TestCrowdedNodeAsAdvised(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newFaultyCluster(t)
		c.foci("bucket set docs --erasure 2+1 --yes --wait")
		c.foci("backend add n1 --group 2 --yes --wait --dir " + t.TempDir())
		c.awaitFinding(doctor.CrowdedNode)
		backends := c.Nodes[0].Layout().Backends
		c.foci("backend add n2 --group 2 --yes --wait --dir " + t.TempDir())
		for _, b := range backends {
			if b.Group == 2 && b.Node == c.Layout.Nodes[0].ID {
				c.foci("backend remove --yes --wait " + b.ID.Short())
			}
		}
		c.awaitFinding("")
	})
}
