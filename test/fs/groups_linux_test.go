package fs

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/client/lock"
	"github.com/foci-store/foci/internal/buckets/bucketlayout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/testing/testports"
	"github.com/foci-store/foci/internal/testing/testwait"
	"github.com/foci-store/foci/test/churn"
	"github.com/foci-store/foci/test/probe"
	"github.com/foci-store/foci/test/process"
)

// TestGroupChanges goes from 1 to 3 to 5 to 3 groups, and then to three other groups, under load and while
// nodes are killed. After each change, it stops as many groups as the new set tolerates, and reads everything.
// With FOCI_FS=ci, it grows to 4 groups, removes a group, and then replaces the first group with the removed group.
func TestGroupChanges(t *testing.T) {
	g := startRegrouping(t)
	// Each set lists its oldest groups first. The test stops those, so that the new replicas must serve.
	targets := sized(
		[][]foci.Group{{1, 2, 3, 4}, {1, 2, 3}, {2, 3, 4}},
		[][]foci.Group{{1, 2, 3}, {1, 2, 3, 4, 5}, {3, 4, 5}, {1, 2, 6}},
	)
	former := sized([]foci.Group{1}, []foci.Group{3, 4, 5})
	for range sized(1, 2) {
		for _, target := range targets {
			g.changeUnderLoad(target)
			g.readWithout(target[:(len(target)-1)/2])
		}
	}
	if g.kills == 0 {
		t.Error("no node was killed during a change")
	}
	g.awaitEmpty(former...)
	g.s3.completeUpload()
	g.readWithout(append(former, slices.Max(g.groups)))
	must(t, g.held.Unlock(t.Context()))
	g.mounted.finish()
	g.objects.checkHistory()
}

// regrouping is a cluster whose groups change. Node i is the only node of group i.
type regrouping struct {
	*cluster
	admin   *client.Client
	groups  []foci.Group // groups lists the default groups.
	kills   int
	mounted *mount
	held    *lock.Held // held is a lock that is held during all changes.
	objects *objectLoad
	s3      *s3Data
	churns  []*churn.Load // churns and writers have one entry for each change.
	writers []*writer
}

func startRegrouping(t *testing.T) *regrouping {
	g := &regrouping{cluster: startWithSpareGroups(t, sized(4, 6)), groups: []foci.Group{1}}
	g.admin, g.mounted = g.dial(), g.mount()
	g.objects, g.s3 = newObjectLoad(g.cluster), storeByS3(g.cluster)
	var err error
	g.held, err = g.mutex().Lock(t.Context())
	must(t, err)
	return g
}

// startWithSpareGroups starts one node with a cluster key and a master key, and adds nodes in unused groups.
func startWithSpareGroups(t *testing.T, nodes int) *cluster {
	c := &cluster{t: t, dir: t.TempDir()}
	// Without a rate, the copy would yield to the load and take much longer.
	settings := fmt.Sprintf("key = %q\n[encryption]\nmaster_key_file = %q\n[repair]\nrate = \"1GiB\"\n[compaction]\nsegment = \"4MiB\"\n",
		filepath.Join(c.dir, "cluster.key"), filepath.Join(c.dir, "master.key"))
	var err error
	c.Cluster, err = process.NewCluster(binary, c.dir, testports.Reserve(t, nodes), 1, settings)
	must(t, err)
	keys := c.command("init", "--nodes", "-", "--out", filepath.Join(c.dir, "unused.json"))
	keys.Stdin = strings.NewReader("cluster = \"test\"\n[[node]]\nname = \"n\"\naddr = [\"127.0.0.1:1025:2-0\"]\n[[node.backend]]\ngroup = 1\n")
	_, err = output(keys)
	must(t, err)
	c.credential = filepath.Join(c.dir, "admin.credential")
	c.start()
	for i := 2; i <= nodes; i++ {
		addr, err := c.Join(binary, settings, patience)
		must(t, err)
		c.foci("node", "add", addr, "--name", fmt.Sprint("n", i), "--group", fmt.Sprint(i), "--wait")
	}
	return c
}

func (c *cluster) dial() *client.Client {
	cl, err := client.Dial(c.t.Context(), client.Config{Remotes: c.Remotes(), Credential: c.credential, Timeout: patience})
	must(c.t, err)
	c.t.Cleanup(func() { _ = cl.Close() })
	return cl
}

// mutex returns the test's lock, as seen by a new lock session.
func (g *regrouping) mutex() *lock.Mutex {
	s, err := lock.NewSession(g.t.Context(), g.admin.Session(client.SessionOptions{}), "locks", time.Minute)
	must(g.t, err)
	return s.Mutex("held")
}

func (g *regrouping) changeUnderLoad(target []foci.Group) {
	t, name, seed := g.t, fmt.Sprint("change-", len(g.writers)), rand.Uint64()
	for _, dir := range scriptDirs {
		must(t, os.MkdirAll(g.mounted.path(name, dir), 0o755))
	}
	files := startWriter(t, "a", g.mounted.path(name), seed, 10*stepPause)
	appends := churn.Start(t.Context(), churn.Options{
		Session: g.objects.session, Bucket: name, Workers: 2, Keys: 20, Sizes: []int{100, 10 << 10},
		Every: sized(2*loadPause, loadPause), Seed: seed,
	})
	defer appends.Stop()
	g.writers, g.churns = append(g.writers, files), append(g.churns, appends)
	stop := g.objects.start()
	defer stop()

	files.advance(16)
	g.objects.advance()
	g.changeAndKill(target)
	files.advance(16)
	g.objects.advance()
	must(t, files.stop())
	failed, _, first := appends.Failed()
	t.Logf("groups %v, seed %d: %d operations of the churn succeeded and %d failed (%v)", target, seed, appends.Ops(), failed, first)
}

// changeAndKill changes the default groups. In each stage that it observes, it kills and restarts one node.
// With FOCI_FS=ci, it does so only in the first stages.
func (g *regrouping) changeAndKill(target []foci.Group) {
	g.awaitServing()
	// The timeout applies to each stage, because a change has many stages, and each may copy all data.
	const stageTimeout = 3 * patience
	ctx, cancel := context.WithCancel(g.t.Context())
	defer cancel()
	timeout := time.AfterFunc(stageTimeout, cancel)
	defer timeout.Stop()
	plan, err := bucketlayout.ChangeGroups(ctx, g.admin, "", target, bucketlayout.GroupOptions{AcceptLowerRedundancy: true})
	must(g.t, err)
	maxKills := g.kills + sized(4, 100)
	var last bucketlayout.GroupChange
	err = bucketlayout.WaitForGroups(ctx, g.admin, plan, func(c *bucketlayout.GroupChange, err error) {
		if err != nil {
			return
		}
		isNewStage := c.Stage != last.Stage || !slices.Equal(c.Groups, last.Groups)
		if isNewStage {
			timeout.Reset(stageTimeout)
		}
		if isNewStage && g.kills < maxKills {
			victim := c.Groups[rand.IntN(len(c.Groups))]
			if g.kills++; g.kills%2 == 1 { // Every other victim has work in this stage.
				victim = c.Backends[rand.IntN(len(c.Backends))].Group
			}
			g.t.Logf("killing n%d in stage %s with groups %v", victim, c.Stage, c.Groups)
			g.Nodes[victim-1].Kill()
			must(g.t, g.Nodes[victim-1].Start(binary, patience))
		}
		last = *c
	})
	if err != nil {
		g.t.Fatalf("%v; the last state was %+v", err, last)
	}
	g.groups = target
	g.awaitServing()
}

// awaitServing waits until all backends serve and all nodes are linked to each other.
func (g *regrouping) awaitServing() {
	testwait.Until(g.t, patience, "all nodes serve", func() error {
		return probe.Serving(g.t.Context(), g.admin)
	})
}

// readWithout reads everything through new clients while the given groups are down.
func (g *regrouping) readWithout(stopped []foci.Group) {
	t := g.t
	for _, group := range stopped {
		g.Nodes[group-1].Kill()
	}
	g.objects.verify(g.groups)
	g.s3.verify()
	for _, load := range g.churns {
		must(t, load.Check(t.Context()))
	}
	if _, err := g.mutex().TryLock(t.Context()); foci.KindOf(err) != foci.Busy {
		t.Fatalf("taking the held lock: %v, want Busy", err)
	}
	fresh := g.mount()
	for i, w := range g.writers {
		got, err := readListing(fresh.path(fmt.Sprint("change-", i)), w.writer)
		must(t, err)
		synced, _ := w.progress()
		_, err = w.match(got, synced, synced)
		must(t, err)
	}
	fresh.finish()
	for _, group := range stopped {
		must(t, g.Nodes[group-1].Start(binary, patience))
	}
	t.Logf("read everything without groups %v", stopped)
}

// awaitEmpty waits until the former groups have dropped their records and freed the space.
func (g *regrouping) awaitEmpty(former ...foci.Group) {
	g.awaitServing()
	testwait.Until(g.t, patience, "the space of the former groups returns", func() error {
		g.foci("gc")
		nodes, err := peer.Nodes(g.t.Context(), g.admin)
		for _, n := range nodes {
			if n.Node == nil {
				return fmt.Errorf("node %s: %s", n.Name, n.Error)
			}
			if b := n.Node.Backends[0]; slices.Contains(former, b.Group) && (b.Objects > 0 || b.LogBytes > openSegmentSlack) {
				return fmt.Errorf("group %d has %d objects and %d bytes of log", b.Group, b.Objects, b.LogBytes)
			}
		}
		return err
	})
}
