package process

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// inMounts is the environment variable that marks a test process with a private mount namespace.
const inMounts = "FOCI_TEST_MOUNTS"

// SmallDisk mounts a small file system and returns its directory. It first reruns the test in
// a child process with a private mount namespace. In the parent, it returns "" after the child
// has finished, and the test should return.
func SmallDisk(t *testing.T) string {
	t.Helper()
	if !InPrivateMounts(t) {
		return ""
	}
	disk := filepath.Join(t.TempDir(), "disk")
	if err := os.Mkdir(disk, 0o755); err != nil {
		t.Fatal(err)
	}
	if err := syscall.Mount("tmpfs", disk, "tmpfs", 0, "size=100m"); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = syscall.Unmount(disk, syscall.MNT_DETACH) })
	return disk
}

// InPrivateMounts reruns a top-level test in a child process with a private mount namespace, whose mounts end with the
// process. It returns true in the child. In the parent, it returns false after the child has finished, and the test should
// return. It skips the test without root.
func InPrivateMounts(t *testing.T) bool {
	t.Helper()
	if os.Getenv(inMounts) == "" {
		againWithMounts(t)
		return false
	}
	DropInheritedMounts()
	return true
}

// DropInheritedMounts removes the copies of Foci mounts from a new private mount namespace. Such a
// copy would keep the mount of a concurrent test alive after that test has unmounted it.
// DropInheritedMounts panics if the process shares its mount namespace with its parent.
func DropInheritedMounts() {
	own, _ := os.Readlink("/proc/self/ns/mnt")
	if parent, _ := os.Readlink(fmt.Sprintf("/proc/%d/ns/mnt", os.Getppid())); own == parent {
		panic("this process is not in a private mount namespace")
	}
	table, _ := os.ReadFile("/proc/self/mounts")
	for line := range strings.Lines(string(table)) {
		if fields := strings.Fields(line); fields[2] == "fuse.foci" {
			_ = syscall.Unmount(fields[1], syscall.MNT_DETACH) // the mount may have ended meanwhile
		}
	}
}

// errNoMounts reports that this process cannot create a mount namespace, or cannot use FUSE.
var errNoMounts = errors.New("this test needs root, FUSE and a mount namespace")

// RerunWithMounts builds foci, and runs this test binary again in a private mount namespace. The child process finds the
// path of foci in the given environment variable, and must call [DropInheritedMounts]. RerunWithMounts exits with the
// child's result, and returns only if the tests must be skipped.
func RerunWithMounts(variable string) (skipReason string) {
	err := runWithMounts(variable)
	switch {
	case err == nil:
		os.Exit(0)
	case !errors.Is(err, errNoMounts):
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	return err.Error()
}

func runWithMounts(variable string) error {
	if os.Geteuid() != 0 {
		return errNoMounts
	}
	dev, err := os.OpenFile("/dev/fuse", os.O_RDWR, 0)
	if err != nil {
		return fmt.Errorf("%w: %w", errNoMounts, err)
	}
	dev.Close()
	dir, err := os.MkdirTemp("", "foci-mount")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	built, err := Build(dir)
	if err := errors.Join(err, os.Chmod(dir, 0o755)); err != nil {
		return err
	}
	cmd := exec.Command(os.Args[0], os.Args[1:]...)
	cmd.Env, cmd.Stdout, cmd.Stderr = append(os.Environ(), variable+"="+built), os.Stdout, os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNS, Pdeathsig: syscall.SIGKILL}
	err = cmd.Run()
	if errors.Is(err, os.ErrPermission) {
		return fmt.Errorf("%w: %w", errNoMounts, err)
	}
	return err
}

// againWithMounts reruns the test in a child process with a private mount namespace.
func againWithMounts(t *testing.T) {
	t.Helper()
	if os.Geteuid() != 0 {
		t.Skip("needs root, to mount disks")
	}
	cmd := exec.Command(os.Args[0], "-test.run", "^"+t.Name()+"$", "-test.v")
	cmd.Env = append(os.Environ(), inMounts+"=1")
	cmd.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNS, Pdeathsig: syscall.SIGKILL}
	out, err := cmd.CombinedOutput()
	if errors.Is(err, syscall.EPERM) {
		t.Skip("no permission to create a mount namespace: ", err)
	}
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	if strings.Contains(string(out), "--- SKIP: "+t.Name()+" ") {
		t.Skipf("%s", out)
	}
}
