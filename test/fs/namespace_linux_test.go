package fs

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/foci-store/foci/test/process"
)

// A mount in its own PID namespace cannot tell its callers apart.
func TestMountInOwnPIDNamespace(t *testing.T) {
	t.Parallel()
	c := startSmallCluster(t)
	other, dir := c.mount(), t.TempDir()
	cmd := c.command("mount", "home", dir, "--attr-timeout", "1h")
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWPID}
	hidden, err := process.Mount(cmd, dir, patience)
	must(t, err)
	t.Cleanup(hidden.Kill)

	for _, size := range []uint64{10, 9000, 5} {
		must(t, os.WriteFile(filepath.Join(other.Dir, "f"), make([]byte, size), 0o644))
		fd, err := unix.Open(filepath.Join(dir, "f"), unix.O_RDONLY|unix.O_CLOEXEC, 0)
		must(t, err)
		var st unix.Statx_t
		must(t, unix.Statx(fd, "", unix.AT_EMPTY_PATH|unix.AT_STATX_DONT_SYNC, unix.STATX_SIZE, &st))
		must(t, unix.Close(fd))
		if st.Size != size {
			t.Errorf("after an open, the kernel has the size %d, want %d", st.Size, size)
		}
	}
}
