package compat

import (
	"bytes"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/foci-store/foci/internal/base/release"
)

const (
	module = "github.com/foci-store/foci"

	// commandPackage is the package that implements the commands.
	commandPackage = module + "/internal/cli"

	// workingTree is the root of the source tree under test.
	workingTree = "../.."
)

// releases returns the releases whose Go API and surface every later build must keep.
func releases(t *testing.T) []release.Release {
	t.Helper()
	const first = "0.3.0"
	covered := release.Since(first)
	if len(covered) == 0 {
		t.Fatalf("release.Earlier does not list %s", first)
	}
	return covered
}

var record = flag.Bool("record", false, "record the Go API and the surface of each release that testdata lacks")

// mustRecord reports whether the record at path is missing. Without -record, a missing record fails the test. An existing
// record is never replaced, so a change of this tree cannot alter what a release promised.
func mustRecord(t *testing.T, path string) bool {
	t.Helper()
	_, err := os.Stat(path)
	if err != nil && !*record {
		t.Fatalf("%v; record the release with: FOCI_APIDIFF=1 go test ./test/compat -run 'GoAPI|Surface' -record", err)
	}
	return err != nil
}

// readLines returns the lines of a file without blank lines and comments.
func readLines(t *testing.T, path string) []string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	var lines []string
	for line := range strings.Lines(strings.TrimPrefix(string(text), "\ufeff")) {
		if line = strings.TrimSpace(line); line != "" && !strings.HasPrefix(line, "#") {
			lines = append(lines, line)
		}
	}
	return lines
}

// checkout extracts a commit into a temporary directory and returns the directory.
func checkout(t *testing.T, commit string) string {
	t.Helper()
	dir, archive := t.TempDir(), filepath.Join(t.TempDir(), "source.tar")
	output(t, workingTree, "git", "archive", "--output", archive, commit)
	output(t, dir, "tar", "-xf", archive)
	return dir
}

// output runs a program in dir and returns its standard output. It fails the test if the program fails.
func output(t *testing.T, dir, program string, args ...string) string {
	t.Helper()
	var stderr bytes.Buffer
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Dir, cmd.Stderr = dir, &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s %s in %s: %v\n%s", program, strings.Join(args, " "), dir, err, &stderr)
	}
	return string(out)
}
