package clustercmd_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/testing/clitest"
	"github.com/foci-store/foci/internal/testing/testcluster"
)

// newCrowdedCluster starts six nodes on three machines, each of which holds two groups. The nodes of machine m0 and m1 have
// a configured directory.
func newCrowdedCluster(t *testing.T, change func(*node.Config)) *faultyCluster {
	c := &faultyCluster{t: t}
	var err error
	c.Cluster, err = testcluster.New(testcluster.Config{Dir: t.TempDir(), Tables: testcluster.Nodes(6), Groups: 3, Change: func(i int, cfg *node.Config) {
		cfg.Place = layout.Place{Machine: fmt.Sprint("m", i/2)}
		cfg.KeepersNow, cfg.CompareEvery, cfg.FillRate = true, -1, unlimitedRate
		if i/2 < 2 {
			cfg.Backends = []node.Backend{{Dir: filepath.Join(cfg.Dir, backendDirName)}}
		}
		change(cfg)
	}})
	c.check(err)
	t.Cleanup(func() { c.check(c.Close()) })
	return c
}

func TestSpreadSurvivesTheLossOfEachMachine(t *testing.T) {
	t.Parallel()
	c := newCrowdedCluster(t, func(*node.Config) {})
	c.foci("bucket create docs")
	c.foci("bucket create coded --erasure 2+1 --yes")
	c.foci("bucket create locked --object-lock --default-retention compliance:30d")
	objects := map[string]string{"coded/a": strings.Repeat("a", 300<<10), "coded/b": strings.Repeat("b", 300<<10), "locked/a": "locked"}
	for i := range 8 {
		objects[fmt.Sprint("docs/", i)] = fmt.Sprint("content ", i)
	}
	for key, content := range objects {
		c.put(key, content)
	}
	c.prints("bucket stat docs", "but 0 machines")
	if status, out, _ := c.try("doctor", ""); status == 0 || !strings.Contains(out, "machine m0 holds groups 1,2") || !strings.Contains(out, "foci layout spread") {
		t.Fatalf("doctor has status %d: %s", status, out)
	}
	c.prints("layout spread --dry-run", "machine failures, keeping a quorum")
	c.prints("layout spread --dry-run --json", `"machines":0`, `"machines":1`)
	c.refuses("layout spread", "pass --yes")

	t.Log("The nodes finish the moves without the command.")
	c.foci("layout spread --yes")
	c.prints("layout spread --wait", "no node has to move")
	c.prints("bucket stat docs", "or 1 machine")
	clitest.Until(t, "the keepers to spread and the old directories to disappear", func() error {
		for i := range c.Nodes {
			if dirs, _ := filepath.Glob(filepath.Join(c.Dir(i), "*", "segments")); len(dirs) != 1 {
				return fmt.Errorf("the node has the logs %v", dirs)
			}
		}
		if _, out, _ := c.try("doctor", ""); strings.Contains(out, "crowded") || strings.Contains(out, "spread") || strings.Contains(out, "unused") {
			return errors.New(out)
		}
		return nil
	})

	for machine := range 3 {
		c.check(errors.Join(c.Stop(2*machine), c.Stop(2*machine+1)))
		c.Addrs[0] = c.Layout.Nodes[(2*machine+2)%6].Addrs[0].Remote().String()
		for key, content := range objects {
			clitest.Until(t, "a read of "+key, func() error {
				if _, out, errs := c.try("get "+key, ""); out != content {
					return fmt.Errorf("without machine %d: %d bytes: %s", machine, len(out), errs)
				}
				return nil
			})
		}
		c.check(errors.Join(c.Start(2*machine), c.Start(2*machine+1)))
	}
}

func TestSpreadRefuses(t *testing.T) {
	t.Parallel()
	c := newCrowdedCluster(t, func(cfg *node.Config) {
		if cfg.Place.Machine == "m2" {
			cfg.GroupFixedBy = "the variable FOCI_GROUP"
		}
	})
	c.refuses("layout spread --yes", "FOCI_GROUP prevents a move")
	c.check(c.Stop(5))
	c.refuses("layout spread --yes", "node n6: the state is down")
	if entries, err := os.ReadDir(c.Dir(0)); err != nil || strings.Contains(fmt.Sprint(entries), "spread-") {
		t.Errorf("a refused command has left %v: %v", entries, err)
	}
}
