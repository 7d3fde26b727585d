package upgrade

import (
	"os"
	"path/filepath"
	"syscall"

	"github.com/foci-store/foci/test/process"
)

// crashMount writes and syncs files through a mount, and then kills the mount.
func (c *cluster) crashMount(binary, name string, files map[string][]byte) {
	if _, err := os.Stat("/dev/fuse"); err != nil || os.Geteuid() != 0 {
		c.t.Skip("a mount needs root and /dev/fuse")
	}
	dir := c.t.TempDir()
	cmd := c.command(binary, "mount", name, dir)
	cmd.Stderr = c.t.Output()
	m, err := process.Mount(cmd, dir, patience)
	must(c.t, err)
	defer m.Kill()
	for file, content := range files {
		c.run("dd", content, "of="+filepath.Join(dir, file), "bs=1M", "conv=fsync")
	}
}

// shrinkDisk lowers the size of a disk from [process.NewDisk], so that a test can fill the disk quickly.
func (c *cluster) shrinkDisk(dir string) {
	must(c.t, syscall.Mount("tmpfs", dir, "tmpfs", syscall.MS_REMOUNT, "size=256m"))
}
