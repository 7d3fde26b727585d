package deploy

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/test/process"
)

// binary is foci. It is built only for the system tests.
var binary string

func TestMain(m *testing.M) {
	process.Parallel(process.UsualParallel)
	if flag.Parse(); !testmain.System() {
		os.Exit(m.Run())
	}
	os.Exit(process.RunSystem(m.Run, &binary))
}

// needSystem skips the test unless the system tests run.
func needSystem(t *testing.T) {
	t.Helper()
	testmain.Slow(t)
}

// need returns the path of a program, or skips the test.
func need(t *testing.T, program string) string {
	t.Helper()
	path, err := exec.LookPath(program)
	if err != nil {
		t.Skipf("no %s here", program)
	}
	return path
}

// run returns what a program prints.
func run(t *testing.T, program string, args ...string) string {
	t.Helper()
	out, err := exec.Command(program, args...).CombinedOutput()
	if err != nil {
		t.Fatalf("%s %s: %v\n%s", program, strings.Join(args, " "), err, out)
	}
	return string(out)
}

func write(t *testing.T, path, text string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

func read(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// layout has foci init make layout.json and cluster.key of one node in a directory.
func layout(t *testing.T, dir, name, addr string) {
	t.Helper()
	plan := filepath.Join(t.TempDir(), "nodes.toml")
	write(t, plan, fmt.Sprintf("cluster = \"foci\"\n[[node]]\nname = %q\naddr = [%q]\n[[node.backend]]\ngroup = 1\n", name, addr))
	if err := os.MkdirAll(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	run(t, binary, "init", "--nodes", plan, "--out", filepath.Join(dir, "layout.json"))
}

// serves has a node start with a configuration, and end.
func serves(t *testing.T, binary, config string) {
	t.Helper()
	s, err := process.Serve(binary, config, os.Stderr, time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Stop(patience); err != nil {
		t.Error(err)
	}
}
