package process

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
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
	if os.Getenv(inMounts) == "" {
		againWithMounts(t)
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

// againWithMounts reruns the test in a child process with a private mount namespace.
func againWithMounts(t *testing.T) {
	t.Helper()
	if os.Geteuid() != 0 {
		t.Skip("needs root, to mount a small disk")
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
}
