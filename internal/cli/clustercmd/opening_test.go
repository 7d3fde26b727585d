package clustercmd_test

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/operate/doctor"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/clitest"
	"github.com/foci-store/foci/internal/testing/testcluster"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// ssdCluster has three nodes in three groups. The first node keeps its indexes on an SSD.
type ssdCluster struct {
	*faultyCluster
	isDead atomic.Bool                  // isDead makes the SSD fail.
	before atomic.Pointer[func(vfs.Op)] // before, if set, runs before each file operation of any node.
}

// block holds up the matching file operations until release is called or the test ends.
func (c *ssdCluster) block(matches func(vfs.Op) bool) (release func()) {
	released := make(chan struct{})
	c.before.Store(new(func(op vfs.Op) {
		if matches(op) {
			<-released
		}
	}))
	release = sync.OnceFunc(func() { close(released) })
	c.t.Cleanup(release)
	return release
}

func newSSDCluster(t *testing.T) *ssdCluster {
	c := &ssdCluster{faultyCluster: &faultyCluster{t: t}}
	dir := t.TempDir()
	ssd := filepath.Join(dir, "ssd")
	files := vfs.WithErrors(testcluster.Unsynced(vfs.OS()), func(op vfs.Op) error {
		if c.isDead.Load() && strings.HasPrefix(op.Path, ssd) {
			return syscall.EIO
		}
		if before := c.before.Load(); before != nil {
			(*before)(op)
		}
		return nil
	})
	c.Cluster = testcluster.Start(t, testcluster.Config{Dir: dir, Tables: testcluster.Nodes(3), Groups: 3, Change: func(i int, cfg *node.Config) {
		cfg.Backends = []node.Backend{{Dir: filepath.Join(cfg.Dir, backendDirName)}}
		cfg.FS, cfg.CompareEvery, cfg.FillRate, cfg.HungAfter = files, -1, unlimitedRate, time.Hour
		if i == 0 {
			cfg.IndexDir, cfg.HungAfter = ssd, 2*time.Second
		}
	}})
	t.Cleanup(func() { _ = c.Close() })
	c.foci("bucket create docs")
	c.put("docs/kept", keptContent)
	return c
}

// await runs a command line until its output matches a pattern.
func (c *ssdCluster) await(line, pattern string) {
	c.t.Helper()
	clitest.Until(c.t, "foci "+line+" prints "+pattern, func() error {
		if _, out, errs := c.try(line, ""); !regexp.MustCompile(pattern).MatchString(out) {
			return errors.New(out + errs)
		}
		return nil
	})
}

// awaitBackend waits until the first node's backend meets a condition.
func (c *ssdCluster) awaitBackend(what string, holds func(report.BackendReport) bool) {
	c.t.Helper()
	testwait.True(c.t, time.Minute, what, func() bool { return slices.ContainsFunc(c.Nodes[0].Status().Backends, holds) })
}

func TestCommandsWhileABackendOpens(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newSSDCluster(t)
		c.await("backend ls", `(?s)DIRECTORY +INDEX\n.* n1 [^\n]* up [^\n]*/ssd/`)
		c.foci("repair status")
		home := filepath.Join(c.Dir(0), backendDirName, "index") + "/"
		release := c.block(func(op vfs.Op) bool { return strings.HasPrefix(op.Path, home) })
		c.isDead.Store(true)
		c.awaitBackend("the backend is being opened", func(b report.BackendReport) bool { return b.Opening != "" })
		c.await("backend ls", ` n1 .* (opening 0.0%|disk hung) `)
		c.refuses("node can-stop n2", "of node n1 is not ready")
		c.refuses("scrub --wait", "still opening")
		c.refuses("compact --wait", "still opening")
		c.refuses("backend refill --yes "+c.backend(0), "still opening")
		c.foci("repair run")
		clitest.Until(t, "the comparisons fail", func() error {
			if status, out, errs := c.try("repair status", ""); status == command.StatusDone || !strings.Contains(errs, "node n1, group 1") {
				return errors.New(out + errs)
			}
			return nil
		})

		release()
		c.foci("node can-stop n2 --wait")
		c.put("docs/new", "every group accepts writes")
		c.foci("repair run --wait")
		awaitFindings(t, "the misplaced index", func(found []doctor.Finding) bool {
			return len(found) == 1 && strings.Contains(found[0].Remedy, "restart the node, which moves the index")
		}, "-R", c.Addrs[0])
		c.isDead.Store(false)
		c.restartAfter(0, func(string) error { return nil })
		awaitFindings(t, "the finding to go away", noFindings, "-R", c.Addrs[0])
	})
}

// TestMoveSurvivesTheSSDOfItsTarget loses the SSD while a refill waits for its sources.
func TestMoveSurvivesTheSSDOfItsTarget(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newSSDCluster(t)
		c.restartAfter(0, os.RemoveAll)
		target := c.Dir(0)
		release := c.block(func(op vfs.Op) bool {
			return op.Kind == errorfs.OpFileReadAt && strings.HasSuffix(op.Path, ".seg") && !strings.HasPrefix(op.Path, target)
		})
		c.foci("backend refill --yes " + c.backend(0))
		c.await("backend ls", ` n1 .*/ssd/`)
		c.isDead.Store(true)
		c.awaitBackend("the backend is open again", func(b report.BackendReport) bool { return b.IndexMisplaced != "" })
		release()
		c.awaitMoves()
		c.await("backend ls", ` n1 .* up +[1-9]`)
	})
}
