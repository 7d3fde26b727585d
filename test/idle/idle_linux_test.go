package idle_test

import (
	"syscall"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testcluster"
	"github.com/foci-store/foci/internal/testing/testserver"
)

const (
	// warmUp covers the work that follows a start.
	warmUp = 5 * time.Minute
	// idleTime is the simulated time of one iteration.
	idleTime = 10 * time.Minute
)

func BenchmarkFourNodes(b *testing.B) {
	measure(b, func(t *testing.T) {
		// Tests skip fsync, but the nodes of a benchmark do so only on request.
		unsynced := func(_ int, cfg *node.Config) { cfg.FS = testcluster.Unsynced(vfs.OS()) }
		testcluster.Start(t, testcluster.Config{Tables: testcluster.Nodes(4), Change: unsynced})
	})
}

func BenchmarkOneServer(b *testing.B) {
	measure(b, func(t *testing.T) { testserver.Start(t, testserver.Config{}) })
}

func BenchmarkOneServerWithFourDisks(b *testing.B) {
	measure(b, func(t *testing.T) { testserver.Start(t, testserver.Config{Disks: testserver.Machines(1, 4)}) })
}

func BenchmarkThreeServers(b *testing.B) {
	measure(b, func(t *testing.T) { testserver.Start(t, testserver.Config{Disks: testserver.Machines(3, 1)}) })
}

// measure reports the CPU time of the cluster that start creates, for each simulated second.
func measure(b *testing.B, start func(*testing.T)) {
	var used time.Duration
	idle := func(t *testing.T) {
		start(t)
		bubble.Sleep(warmUp)
		before := cpuTime(t)
		bubble.Sleep(time.Duration(b.N) * idleTime)
		used = cpuTime(t) - before
	}
	// A bubble needs a testing.T, so the benchmark runs a test.
	test := testing.InternalTest{Name: b.Name(), F: func(t *testing.T) { bubble.Test(t, idle) }}
	if !testing.RunTests(func(_, _ string) (bool, error) { return true, nil }, []testing.InternalTest{test}) {
		b.FailNow()
	}
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(used.Seconds()*1000/(float64(b.N)*idleTime.Seconds()), "cpu-ms/simulated-s")
}

func cpuTime(t *testing.T) time.Duration {
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		t.Fatal(err)
	}
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}
