package speed

import (
	"bytes"
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci/test/process"
)

const (
	overloadFactor = 16
	leastRatio     = 0.8       // of the overloaded to the saturated throughput
	requestMemory  = 512 << 20 // the documented limit of a node
)

// overload is a load of several client processes.
type overload struct {
	binary  string
	clients int
	puts    int // of each client
	size    int // of an object, in KiB
}

// TestOverload: at 16 times the concurrency that saturates three nodes, all puts succeed, the
// throughput is at least 0.8 of the saturated one, and node memory stays within its limit.
// FOCI_OVERLOAD_CLIENTS, _PUTS and _KIB change the load, which writes 6 GiB in each of three runs.
func TestOverload(t *testing.T) {
	if os.Getenv("FOCI_OVERLOAD") == "" {
		t.Skip("takes minutes and wants an idle machine: set FOCI_OVERLOAD=1")
	}
	setting := func(name, usual string) int {
		n, err := strconv.Atoi(cmp.Or(os.Getenv("FOCI_OVERLOAD_"+name), usual))
		must(t, err)
		return n
	}
	binary, err := process.Build(t.TempDir())
	must(t, err)
	t.Setenv("XDG_CONFIG_HOME", t.TempDir()) // not that of the user who runs the test
	load := overload{binary, setting("CLIENTS", "4"), setting("PUTS", "32"), setting("KIB", "16384")}
	saturating := max(load.puts/overloadFactor, 1)
	saturated := max(load.run(t, (saturating+1)/2), load.run(t, saturating))
	ratio := load.run(t, overloadFactor*saturating) / saturated
	t.Logf("overloaded / saturated throughput: %.2f", ratio)
	if ratio < leastRatio {
		t.Errorf("want at least %v", leastRatio)
	}
}

// run runs the load on a new cluster, with so many puts at a time in each client. It returns
// the throughput in MiB/s.
func (o *overload) run(t *testing.T, concurrency int) (rate float64) {
	ok := t.Run(fmt.Sprintf("%dx%d", o.clients, concurrency), func(t *testing.T) {
		c := process.StartCluster(t, o.binary, 3, "", patience)
		began := time.Now()
		var clients errgroup.Group
		for range o.clients {
			cmd := exec.CommandContext(t.Context(), o.binary, "bench", "put", "--limit-time", "0", "--remote", c.Remotes()[0],
				"--size", fmt.Sprint(o.size, "KiB"), "--count", strconv.Itoa(o.puts), "--concurrency", strconv.Itoa(concurrency))
			clients.Go(func() error {
				if out, err := cmd.CombinedOutput(); err != nil {
					return fmt.Errorf("%v: %w\n%s", cmd, err, out)
				}
				return nil
			})
		}
		must(t, clients.Wait())
		rate = float64(o.clients*o.puts*o.size) / 1024 / time.Since(began).Seconds()
		peak := 0
		for _, n := range c.Nodes {
			peak = max(peak, peakMemory(t, n.PID()))
		}
		t.Logf("%d puts succeeded at %.0f MiB/s; the largest node peaked at %d MiB", o.clients*o.puts, rate, peak>>20)
		if peak > requestMemory {
			t.Errorf("want at most %d MiB", requestMemory>>20)
		}
	})
	if !ok {
		t.FailNow()
	}
	return rate
}

// peakMemory returns the most resident memory that a process has had, in bytes.
func peakMemory(t *testing.T, pid int) int {
	status, err := os.ReadFile(filepath.Join("/proc", strconv.Itoa(pid), "status"))
	must(t, err)
	_, rest, _ := bytes.Cut(status, []byte("VmHWM:"))
	var kib int
	_, err = fmt.Sscan(string(rest), &kib)
	must(t, err)
	return kib << 10
}
