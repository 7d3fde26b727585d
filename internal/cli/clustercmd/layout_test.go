package clustercmd_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/clitest"
)

// The layout of a test cluster names no directories, like the layout entry of a node that was
// added without --dir.
func TestLayoutShowsDirectoryThatNodeChose(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := clitest.StartNodes(t, 2, nil)
		dir := func(i int) string {
			at := slices.IndexFunc(c.Layout.Backends, func(b layout.Backend) bool { return b.Node == c.Nodes[i].ID() })
			return filepath.Join(c.Dir(i), "backend-"+c.Layout.Backends[at].ID.Short())
		}
		if out, _ := clitest.MustRun(t, "layout", "show"); !strings.Contains(out, dir(0)) || !strings.Contains(out, dir(1)) {
			t.Errorf("want %s and %s in\n%s", dir(0), dir(1), out)
		}
		if err := c.Stop(1); err != nil {
			t.Fatal(err)
		}
		if out, _ := clitest.MustRun(t, "layout", "show"); !strings.Contains(out, dir(0)) || !strings.Contains(out, " unknown\n") {
			t.Errorf("want %s and an unknown directory in\n%s", dir(0), out)
		}
	})
}

func TestEmptiedNodeAsksForLayoutExport(t *testing.T) {
	clitest.InitTLS(t)
	if err := os.Remove("layout.json"); err != nil {
		t.Fatal(err)
	}
	status, _, errs := clitest.Run(t, "serve", "--cluster", "home", "--name", "a", "--dir", "node", "--key", "cluster.key")
	if want := "foci layout export"; status == command.StatusDone || !strings.Contains(errs, want) || !strings.Contains(errs, filepath.Join("node", "layout.json")) {
		t.Errorf("status %d, want %q and the path of the layout in %s", status, want, errs)
	}
}
