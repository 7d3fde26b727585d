package upgrade

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/foci-store/foci/internal/base/release"
	"github.com/foci-store/foci/test/process"
)

// programSuffix turns the path of a build's binary into the path of that build's test program.
const programSuffix = "-program"

// buildCurrent returns the binary of this tree. The test program in testdata is built beside the binary.
func buildCurrent(t *testing.T) (binary string) {
	t.Helper()
	binary, err := process.Build(t.TempDir())
	must(t, err)
	build := exec.Command("go", "build", "-buildvcs=false", "-o", binary+programSuffix, "testdata/main.go")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("building the test program: %v\n%s", err, out)
	}
	return binary
}

// buildLast returns the binary of the last release. A missing commit is a failure, so that CI cannot pass by skipping.
//
// A commit never changes, and Go's build cache does not keep linked binaries, so the binary stays in the user's cache.
func buildLast(t *testing.T) (binary string) {
	t.Helper()
	cache, err := os.UserCacheDir()
	if err != nil { // The user has no home directory.
		cache = t.TempDir()
	}
	cache = filepath.Join(cache, "foci-releases")
	commit := release.Earlier[len(release.Earlier)-1].Commit
	binary = filepath.Join(cache, fmt.Sprintf("foci-%.12s-%s-%s", commit, runtime.GOOS, runtime.GOARCH))
	if _, err := os.Stat(binary); err == nil {
		return binary
	}

	must(t, os.MkdirAll(cache, 0o700))
	work, err := os.MkdirTemp(cache, "unfinished-")
	must(t, err)
	defer os.RemoveAll(work)
	built, missing, err := process.BuildAt(commit, work)
	must(t, err)
	if missing != "" {
		t.Fatalf("%s; the test needs a clone with the full history", missing)
	}
	must(t, os.Rename(built, binary))
	return binary
}

// program runs a task of the given build's test program, and returns its output.
func (c *cluster) program(binary string, stdin []byte, args ...string) []byte {
	c.t.Helper()
	return c.run(binary+programSuffix, stdin, append([]string{c.Remotes()[0], c.credential}, args...)...)
}
