package upgrade

import (
	"crypto/sha256"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/foci-store/foci/test/process"
)

// programSuffix turns the path of a build's binary into the path of that build's test program.
const programSuffix = "-program"

// programSources lists the files of the test program in testdata, and the builds that can compile each file.
var programSources = []struct {
	file string
	span
}{
	{"main.go", since(objects)},
	{"writer_0.1.0.go", only(objects)},
	{"writer_0.2.0.go", since(protocol2)},
	{"files_0.4.0.go", since(protection)},
	{"snapshots_0.5.0.go", since(recovery)},
}

// sourcesFor returns the absolute paths of the test program's files for a build.
func sourcesFor(t *testing.T, has features) (paths []string) {
	for _, s := range programSources {
		if s.includes(has) {
			path, err := filepath.Abs(filepath.Join("testdata", s.file))
			must(t, err)
			paths = append(paths, path)
		}
	}
	return paths
}

// buildProgram builds the test program against a module, and puts the program beside the module's binary.
func buildProgram(t *testing.T, binary, module string, sources []string) {
	t.Helper()
	cmd := exec.Command("go", append([]string{"build", "-trimpath", "-buildvcs=false", "-o", binary + programSuffix}, sources...)...)
	cmd.Dir = module
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("building the test program in %s: %v\n%s", module, err, out)
	}
}

// buildCurrent returns the binary of this tree. The test program is beside the binary.
func buildCurrent(t *testing.T) (binary string) {
	t.Helper()
	binary, err := process.Build(t.TempDir())
	must(t, err)
	buildProgram(t, binary, "../../..", sourcesFor(t, everything))
	return binary
}

// isCurrent reports whether a binary is this tree's build. The name of any other build includes its commit.
func isCurrent(binary string) bool { return filepath.Base(binary) == "foci" }

// buildCommit returns the binary of a commit. If sources are given, the test program is beside the binary. If the commit is
// unavailable, buildCommit returns the reason instead.
//
// A commit never changes, and Go's build cache does not keep linked binaries, so the binaries stay in the user's cache.
func buildCommit(t *testing.T, commit string, sources []string) (binary, missing string) {
	t.Helper()
	inputs := fmt.Appendln(nil, runtime.Version(), runtime.GOOS, runtime.GOARCH)
	for _, path := range sources {
		text, err := os.ReadFile(path)
		must(t, err)
		inputs = append(inputs, text...)
	}
	cache, err := os.UserCacheDir()
	if err != nil { // The user has no home directory.
		cache = t.TempDir()
	}
	cache = filepath.Join(cache, "foci-releases")
	dir := filepath.Join(cache, fmt.Sprintf("%.12s-%.6x", commit, sha256.Sum256(inputs)))
	binary = filepath.Join(dir, fmt.Sprintf("foci-%.12s", commit))
	if _, err := os.Stat(binary); err == nil {
		return binary, ""
	}

	must(t, os.MkdirAll(cache, 0o700))
	work, err := os.MkdirTemp(cache, "unfinished-")
	must(t, err)
	defer os.RemoveAll(work)
	built, missing, err := process.BuildAt(commit, work)
	must(t, err)
	if missing != "" {
		return "", missing
	}
	module := filepath.Join(work, "src") // BuildAt has extracted the commit there.
	if len(sources) > 0 {
		buildProgram(t, built, module, sources)
	}
	must(t, os.RemoveAll(module))
	if err := os.Rename(work, dir); !os.IsExist(err) { // A concurrent test may have finished first.
		must(t, err)
	}
	return binary, ""
}

// program runs a task of the given build's test program, and returns its output.
func (c *cluster) program(binary string, stdin []byte, args ...string) []byte {
	c.t.Helper()
	return c.run(binary+programSuffix, stdin, append([]string{c.Remotes()[0], c.credential}, args...)...)
}
