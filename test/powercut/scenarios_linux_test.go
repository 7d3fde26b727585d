package powercut

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/report"
)

// scenario is an activity during which the power fails.
type scenario struct {
	name string
	// record starts a new cluster, and calls [recorder.begin] when the activity starts.
	record func(c *cluster, rng *rand.Rand)
	// hasIndexDisks gives each node a third disk.
	hasIndexDisks bool
	// cutsRecovery adds a second cut while the cluster recovers from the first cut.
	cutsRecovery bool
	// hasControl adds a cut whose disks ignore flushes.
	hasControl bool
	// isServer replaces the three nodes by a single server.
	isServer bool
}

var scenarios = []scenario{
	{name: "objects", record: recordObjects, hasControl: true},
	{name: "mount", record: recordMount, hasControl: true},
	{name: "rebuild", record: recordRebuild},
	{name: "layout", record: recordLayoutChange},
	{name: "recovery", record: recordObjects, cutsRecovery: true},
	{name: "index", record: recordIndexDisks, hasIndexDisks: true},
	{name: "server", record: recordServer, isServer: true},
	{name: "overwrite", record: recordOverwrites, isServer: true},
}

// The prefixes of keys and files.
const (
	settled = "settled/" // Every group has stored these objects before the first cut.
	during  = "during/"
	after   = "after/" // The check writes these items.
)

// The items that administrative commands change.
const (
	backendItem = "the added backend"
	present     = "present"
)

// worker makes one change.
type worker func(context.Context) error

func fork(rng *rand.Rand) *rand.Rand { return rand.New(rand.NewPCG(rng.Uint64(), rng.Uint64())) }

func bucketNames() []string { return slices.Sorted(maps.Keys(bucketFlags)) }
func volumeNames() []string { return slices.Sorted(maps.Keys(volumeFlags)) }

// work runs the workers in parallel. Each worker makes the given number of steps.
func (c *cluster) work(workers []worker, steps int) {
	c.t.Helper()
	must(c.t, inParallel(slices.Values(workers), func(step worker) (err error) {
		for i := 0; i < steps && err == nil; i++ {
			err = step(c.t.Context())
		}
		return err
	}))
}

// maxSteps limits a worker's changes during an activity, so that a slow activity does not make every check expensive.
const maxSteps = 40

// workDuring runs the workers in parallel until the activity returns.
func (c *cluster) workDuring(workers []worker, activity func()) {
	var done atomic.Bool
	var g errgroup.Group
	for _, step := range workers {
		g.Go(func() (err error) {
			for i := 0; i < maxSteps && err == nil && !done.Load(); i++ {
				err = step(c.t.Context())
			}
			return err
		})
	}
	defer func() {
		done.Store(true)
		must(c.t, g.Wait())
	}()
	activity()
}

// create starts a new cluster.
func (c *cluster) create() {
	if c.IsServer {
		c.createServer()
	} else {
		c.install()
	}
	c.startNodes()
	c.awaitLayout()
	if c.IsServer { // The scenarios cover both plain and encrypted buckets.
		c.run("master-key default --off")
	}
}

// createWithObjects starts a new cluster, and stores the settled objects.
func (c *cluster) createWithObjects(rng *rand.Rand) {
	c.create()
	c.createBuckets()
	c.work(c.objectWriters(rng, settled, 0), 10)
	c.await("every group has the settled objects", c.checkSettled)
}

func recordObjects(c *cluster, rng *rand.Rand) {
	c.createWithObjects(rng)
	c.begin()
	c.workAndCompact(c.objectWriters(rng, during, 1))
}

// workAndCompact runs the workers until each node has compacted a segment.
func (c *cluster) workAndCompact(workers []worker) {
	c.work(workers, 24)
	c.await("each node has compacted a segment", func() error {
		_, err := topology.Collect(c.t.Context(), c.client, topology.CollectOptions{})
		must(c.t, err)
		nodes, err := topology.Compactions(c.t.Context(), c.client, true)
		must(c.t, err)
		c.work(workers, 4)
		for _, n := range nodes {
			if n.Is == nil || !slices.ContainsFunc(*n.Is, func(r report.CompactionReport) bool { return r.Removed > 0 && r.Copied > 0 }) {
				return fmt.Errorf("node %s reports %+v", n.Name, n.Is)
			}
		}
		return nil
	})
}

func recordMount(c *cluster, rng *rand.Rand) {
	c.create()
	c.createVolumes()
	c.mountVolumes()
	workers := c.fileWriters(rng, "a", "b")
	c.work(workers, 1)
	c.begin()
	c.work(workers, 30)
}

// recordRebuild replaces the data disk of the last node. Healing refills both backends of that disk.
func recordRebuild(c *cluster, rng *rand.Rand) {
	c.createWithObjects(rng)
	const node = nodeCount - 1
	disk := diskName(dataDisk, node)
	blank, err := fileSystems[c.FileSystem].blank()
	must(c.t, err)
	must(c.t, c.stopNode(node))
	must(c.t, c.unmountDisk(disk))
	c.replace(disk, blank)
	must(c.t, c.mountDisk(disk))
	c.begin()
	must(c.t, c.startNode(node))
	c.awaitServing() // If the workers ran during this wait, most cuts would precede the refill.
	c.workDuring(c.objectWriters(rng, during, 0), c.awaitLayout)
}

// recordLayoutChange moves half of group 1 to another node. That group has the only replica of one bucket.
func recordLayoutChange(c *cluster, rng *rand.Rand) {
	c.createWithObjects(rng)
	c.begin()
	c.workDuring(c.objectWriters(rng, during, 0), func() {
		c.attempt(backendItem, present)
		c.run("backend add n2 --group 1 --yes --dir " + c.addedBackend())
		c.acknowledge(backendItem, present)
		c.awaitLayout()
	})
}

func (s *site) addedBackend() string { return s.path(diskName(dataDisk, 1), "added") }

// recordIndexDisks moves the indexes to their own disks, and then changes objects. It ends with a shutdown, which makes
// the nodes write the index rows that they have buffered.
func recordIndexDisks(c *cluster, rng *rand.Rand) {
	c.createWithObjects(rng)
	must(c.t, inParallel(c.allNodes, c.stopNode))
	c.HasIndex = true
	c.begin()
	c.startNodes()
	c.workAndCompact(c.objectWriters(rng, during, 0))
	must(c.t, c.checkBackends())
	must(c.t, inParallel(c.allNodes, c.stopNode))
}

// recordRecovery records how the file systems and the nodes recover from a cut.
func recordRecovery(t *testing.T, s *site, from state) *recording {
	c := powerOn(t, s, from)
	c.startNodes()
	return c.end()
}
