package e2e

import (
	"context"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testwait"
	"github.com/foci-store/foci/test/churn"
	"github.com/foci-store/foci/test/process"
)

// churnSettings make segments so small that some hundred are compacted within seconds.
const churnSettings = `
[retention]
age = "-1s"
[compaction]
segment = "%s"
garbage = %d
`

// churnTimes is how often what is alive is written at least, briefTimes how often by the short
// version, and churnMost how much of the disk the backend takes at most, in percent of what is alive.
const (
	churnTimes = 20
	briefTimes = 4
	churnMost  = 160
)

// TestChurn puts, overwrites, appends to and removes objects at random, on nodes that
// are killed and started again. What each has on its disk stays within 1.6 times what
// is alive by the model of the load, tombstones included: on one node once the load has
// ended, and with FOCI_CHURN=10m on three nodes all the time. The short version has segments
// so small that removing one takes as many syncs as filling it: while it writes, the disk
// decides how far compaction is behind.
func TestChurn(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("-short: it writes some hundred MiB")
	}
	nodes, keys, length, segment, every := 1, 50, time.Duration(0), "512KiB", 8*time.Millisecond
	garbage, times := 15, testmain.Size[int64](briefTimes, 2*briefTimes)
	if text := os.Getenv("FOCI_CHURN"); text != "" {
		var err error
		length, err = time.ParseDuration(text)
		must(t, err)
		nodes, keys, segment, garbage, times = 3, 1000, "8MiB", 0, churnTimes
	}
	c := process.StartCluster(t, binary, nodes, fmt.Sprintf(churnSettings, segment, garbage), patience)
	s := churnSession(t, c)
	began := time.Now()
	load := churn.Start(t.Context(), churn.Options{
		Session: s, Bucket: "churn", Workers: 6, Keys: keys, Seed: 1,
		Sizes: []int{200, 4000, 16_000, 60_000}, Every: every,
	})
	t.Cleanup(load.Stop)
	w := &churnWatch{t: t, cluster: c, load: load, always: length > 0}
	ctx, stop := context.WithCancel(t.Context())
	watched := make(chan struct{})
	go func() { defer close(watched); w.run(ctx) }()
	kills := 0
	for ; !t.Failed() && (time.Since(began) < length || load.Written() <= times*load.Alive()); kills++ {
		n := c.Nodes[rand.IntN(len(c.Nodes))]
		pause(ctx, time.Duration(1000+rand.IntN(4000))*time.Millisecond)
		n.Kill()
		pause(ctx, time.Duration(rand.IntN(500))*time.Millisecond)
		must(t, n.Start(binary, patience))
	}
	load.Stop()
	stop()
	<-watched
	w.settle()
	failed, unknown, first := load.Failed()
	t.Logf("%d operations in %v, %d kills; %d failed, %d of them with an unknown outcome, the first: %v", load.Ops(), time.Since(began).Round(time.Second), kills, failed, unknown, first)
	t.Logf("%d MiB written, %d MiB alive; the most on a disk was %d MiB, %d %% of what was alive then", load.Written()>>20, load.Alive()>>20, w.worst>>20, w.percent)
	must(t, load.Check(t.Context()))
}

func churnSession(t *testing.T, c *process.Cluster) *client.Session {
	t.Helper()
	cl, err := client.Dial(t.Context(), client.Config{Remotes: c.Remotes(), Timeout: patience})
	must(t, err)
	t.Cleanup(func() { _ = cl.Close() })
	return cl.Session(client.SessionOptions{})
}

// churnWatch measures the disks while a load runs.
type churnWatch struct {
	t       *testing.T
	cluster *process.Cluster
	load    *churn.Load
	always  bool // the limit holds while the load runs, too
	worst   int64
	percent int64
	what    string // the files then
}

// settle waits until compaction has caught up with the load, which has ended.
func (w *churnWatch) settle() {
	w.t.Helper()
	for _, n := range w.cluster.Nodes {
		testwait.Until(w.t, patience, "what is dead leaves the disk", func() error {
			if on, alive := allocated(w.t, n.Dir), w.load.Alive(); on*100 > churnMost*alive {
				return fmt.Errorf("%d KiB on the disk, %d KiB are alive", on>>10, alive>>10)
			}
			return nil
		})
	}
}

func (w *churnWatch) run(ctx context.Context) {
	var grown int64
	for ctx.Err() == nil {
		pause(ctx, 100*time.Millisecond)
		alive := w.load.Alive()
		if grown = max(grown, alive); alive == 0 || w.load.Written() < 2*grown {
			continue // until the load has written every object
		}
		for _, n := range w.cluster.Nodes {
			if on := allocated(w.t, n.Dir); on*100 > w.percent*alive {
				w.worst, w.percent = on, on*100/alive
				w.what = breakdown(n.Dir)
			}
		}
	}
	if w.percent < 100 || w.always && w.percent > churnMost { // less: it was not measured
		w.t.Errorf("a backend took %d %% of what was alive, at most %d %% are allowed; its files:\n%s", w.percent, churnMost, w.what)
	}
}

// allocated is what the files below a directory take on the disk.
func allocated(t *testing.T, dir string) (n int64) {
	err := filepath.WalkDir(dir, func(_ string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return gone(err)
		}
		info, err := d.Info()
		if err == nil {
			n += info.Sys().(*syscall.Stat_t).Blocks * 512
		}
		return gone(err)
	})
	if err != nil {
		t.Error(fmt.Errorf("disk of %s: %w", dir, err))
	}
	return n
}

// gone forgives a file that was removed meanwhile.
func gone(err error) error {
	if os.IsNotExist(err) {
		return nil
	}
	return err
}

// breakdown is the files below a directory, with what they take on the disk.
func breakdown(dir string) string {
	var b strings.Builder
	_ = filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() {
			if info, err := d.Info(); err == nil {
				fmt.Fprintf(&b, "%s %d\n", filepath.Base(filepath.Dir(path))+"/"+filepath.Base(path), info.Sys().(*syscall.Stat_t).Blocks*512)
			}
		}
		return nil
	})
	return b.String()
}
