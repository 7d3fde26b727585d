package client_test

import (
	"errors"
	"flag"
	"os"
	"runtime/debug"
	"testing"

	"go.uber.org/goleak"

	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/testmain"
)

// TestMain finds goroutines that outlive the tests. Each check of a model sends its requests to a cluster, so
// the models run fewer checks than rapid's default.
func TestMain(m *testing.M) {
	if dir := os.Getenv(apartDir); dir != "" {
		if err := serveApart(dir); err != nil {
			_, _ = os.Stderr.WriteString(err.Error() + "\n")
			os.Exit(1)
		}
		return
	}
	testmain.Parallel()
	if err := flag.Set("rapid.checks", testmain.Size("5", "25")); err != nil {
		panic(err)
	}
	flag.Parse()
	if !testmain.Race { // The race detector multiplies the memory use.
		debug.SetGCPercent(300)
	}
	removeFiles := keepFilesInMemory()
	status := m.Run()
	if err := errors.Join(closeExamples(), removeFiles()); err != nil {
		_, _ = os.Stderr.WriteString(err.Error() + "\n")
		status = 1
	}
	if status == 0 {
		if err := goleak.Find(); err != nil {
			_, _ = os.Stderr.WriteString(err.Error() + "\n")
			status = 1
		}
	}
	os.Exit(status)
}

// keepFilesInMemory moves the temporary directory to a tmpfs, if one has enough space. The tests start hundreds of
// nodes, and creating their files on a disk costs much CPU time. Benchmarks and the nightly run use the disk.
func keepFilesInMemory() (remove func() error) {
	const tmpfs, minFree = "/dev/shm", 6 << 30
	nothing := func() error { return nil }
	if testmain.Size(false, true) || flag.Lookup("test.bench").Value.String() != "" {
		return nothing
	}
	if usage, err := vfs.OS().GetDiskUsage(tmpfs); err != nil || usage.AvailBytes < minFree {
		return nothing
	}
	dir, err := os.MkdirTemp(tmpfs, "foci-client-test-")
	if err != nil {
		return nothing
	}
	if err := os.Setenv("TMPDIR", dir); err != nil {
		panic(err)
	}
	return func() error { return os.RemoveAll(dir) }
}
