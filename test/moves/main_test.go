package moves

import (
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/testing/testwait"
	"github.com/foci-store/foci/test/process"
)

// patience bounds every wait for something that must happen.
const patience = 20 * time.Minute

// part is which part of their full sizes tests take; 0: they are skipped.
var part, _ = strconv.ParseFloat(os.Getenv("FOCI_MOVES"), 64)

// binary is foci, built once for all tests.
var binary string

func TestMain(m *testing.M) { os.Exit(buildAndRun(m)) }

func buildAndRun(m *testing.M) int {
	if part == 0 {
		return m.Run()
	}
	dir, err := os.MkdirTemp("", "foci-moves-*")
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	defer os.RemoveAll(dir)
	if binary, err = process.Build(dir); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return m.Run()
}

// asked skips the test unless it was asked for.
func asked(t *testing.T) {
	t.Helper()
	if part <= 0 {
		t.Skip("takes minutes: set FOCI_MOVES=1, or 0.1 for a tenth of the size")
	}
}

// sized is the part of a full size that was asked for.
func sized(full int) int { return max(1, int(part*float64(full))) }

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func start(t *testing.T, nodes int, settings string) *process.Cluster {
	t.Helper()
	return process.StartCluster(t, binary, nodes, settings, time.Minute)
}

func dial(t *testing.T, cfg client.Config) *client.Client {
	t.Helper()
	cl, err := client.Dial(t.Context(), cfg)
	must(t, err)
	t.Cleanup(func() { _ = cl.Close() })
	return cl
}

// change runs a command that changes the layout, and returns once nothing moves.
func change(t *testing.T, c *process.Cluster, args ...string) {
	t.Helper()
	args = append(args, "--yes", "--wait", "--timeout", patience.String(), "--remote", c.Remotes()[0])
	if out, err := exec.CommandContext(t.Context(), binary, args...).CombinedOutput(); err != nil {
		t.Fatalf("foci %s: %v\n%s", strings.Join(args, " "), err, out)
	}
}

// same waits until all backends have equal content, and no hints.
func same(t *testing.T, cl *client.Client, backends int) {
	t.Helper()
	testwait.Until(t, patience, "the replicas to be equal", func() error {
		nodes, err := peer.Nodes(t.Context(), cl)
		if err != nil {
			return err
		}
		sums, found := map[string]bool{}, 0
		for _, n := range nodes {
			if n.Node == nil {
				return fmt.Errorf("node %s: %s", n.Name, n.Error)
			}
			for _, b := range n.Node.Backends {
				found++
				sums[b.LiveSum] = true
				if b.Hints > 0 {
					return fmt.Errorf("node %s has %d hints", n.Name, b.Hints)
				}
			}
		}
		if found != backends || len(sums) != 1 || sums[""] {
			return fmt.Errorf("%d backends with the sums %v", found, sums)
		}
		return nil
	})
}

func name(bucket string, i int) foci.Name {
	return foci.Name{Bucket: bucket, Key: fmt.Sprintf("object-%08d", i)}
}

// pause lets the nodes work for a while: that is what is measured.
func pause(t *testing.T, d time.Duration) {
	t.Helper()
	select {
	case <-time.After(d):
	case <-t.Context().Done():
		t.Fatal("the test has ended")
	}
}
