//go:build analyze

package main

import (
	"os"
	"os/exec"
	"strings"
	"testing"
	"testing/fstest"
)

// runMain is the environment variable that makes the test binary run the program instead of the tests.
const runMain = "FOCI_TEST_ANALYZE"

func TestMain(m *testing.M) {
	if os.Getenv(runMain) != "" {
		main()
	}
	os.Exit(m.Run())
}

func TestFindingsOfBothToolsFail(t *testing.T) {
	dir := t.TempDir()
	err := os.CopyFS(dir, fstest.MapFS{
		"go.mod":    {Data: []byte("module example.com/m\n\ngo 1.26\n")},
		"m.go":      {Data: []byte("package m\n\nfunc Same(n int) bool { return n == n }\n\nfunc forgotten() {}\n")},
		"m_test.go": {Data: []byte("package m\n\ntype T struct {\n\tA int `json:a`\n}\n")},
	})
	if err != nil {
		t.Fatal(err)
	}
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), self, "./...")
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), runMain+"=1")
	out, err := cmd.CombinedOutput()
	if err == nil {
		t.Error("the program exits with status 0")
	}
	for _, check := range []string{"(structtag)", "(SA4000)", "(U1000)"} {
		if !strings.Contains(string(out), check) {
			t.Errorf("the output has no finding of %s:\n%s", check, out)
		}
	}
}
