package fs

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci/test/process"
)

// binary is foci, built once for all tests.
var binary string

// patience bounds every wait for something that must happen.
const patience = 2 * time.Minute

func TestMain(m *testing.M) {
	if name := os.Getenv(writerVariable); name != "" {
		os.Exit(runWriter(name, os.Args[1], os.Args[2], os.Args[3]))
	}
	// The parallel tests mostly wait, so they all run at once unless -parallel is given.
	process.Parallel(16)
	flag.Parse()
	status, err := buildAndRun(m)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
	}
	os.Exit(status)
}

func buildAndRun(m *testing.M) (status int, err error) {
	switch length := os.Getenv("FOCI_FS"); length {
	case "":
		fmt.Println("skipped: the file system tests take minutes: set FOCI_FS=ci or FOCI_FS=full")
		return 0, nil
	case "ci", "full":
	default:
		return 2, fmt.Errorf("FOCI_FS is %q: set it to ci or full", length)
	}
	if _, err := os.Stat("/dev/fuse"); err != nil || os.Geteuid() != 0 {
		fmt.Println("skipped: the file system tests need root and /dev/fuse")
		return 0, nil
	}
	dir, err := os.MkdirTemp("", "foci-fs-*")
	if err != nil {
		return 1, err
	}
	defer os.RemoveAll(dir)
	if binary, err = process.Build(dir); err != nil {
		return 1, err
	}
	return m.Run(), nil
}

// isFull reports whether the tests use the sizes of the nightly run.
func isFull() bool { return os.Getenv("FOCI_FS") == "full" }

// sized returns the size for FOCI_FS=ci or the size for FOCI_FS=full.
func sized[T any](ci, full T) T {
	if isFull() {
		return full
	}
	return ci
}

// parallelUnlessFull marks a test as parallel with FOCI_FS=ci. At full size, the test would starve the other tests.
func parallelUnlessFull(t *testing.T) {
	if !isFull() {
		t.Parallel()
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// need skips the test unless the programs are installed.
func need(t *testing.T, programs ...string) {
	t.Helper()
	for _, program := range programs {
		if _, err := exec.LookPath(program); err != nil {
			t.Skipf("needs %s: %v", program, err)
		}
	}
}

// run runs a program in a directory and returns its output. It fails the test if the program fails.
func run(t *testing.T, dir, program string, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Dir = dir
	out, err := output(cmd)
	must(t, err)
	return out
}

// output returns the standard output and standard error of a command. An error includes their end.
func output(cmd *exec.Cmd) (string, error) {
	out, err := cmd.CombinedOutput()
	if err != nil {
		return string(out), fmt.Errorf("%v: %w\n%s", cmd, err, tail(string(out), 8<<10))
	}
	return strings.TrimSpace(string(out)), nil
}

func tail(text string, n int) string { return text[max(0, len(text)-n):] }

// writeSynced creates a file and fsyncs it.
func writeSynced(path string, data []byte) error {
	f, err := os.Create(path)
	if err != nil {
		return err
	}
	if _, err = f.Write(data); err == nil {
		err = f.Sync()
	}
	return errors.Join(err, f.Close())
}

// syncPath calls fsync on a file or directory.
func syncPath(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}

// removeEntries deletes everything in a directory.
func removeEntries(t *testing.T, dir string) {
	t.Helper()
	entries, err := os.ReadDir(dir)
	must(t, err)
	for _, e := range entries {
		must(t, os.RemoveAll(filepath.Join(dir, e.Name())))
	}
}
