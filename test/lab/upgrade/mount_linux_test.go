package upgrade

import (
	"os"
	"path/filepath"

	"github.com/foci-store/foci/test/process"
)

// mount mounts a file system until the test ends, and returns the mount point.
func (c *cluster) mount(binary, name string) string { return c.startMount(binary, name).Dir }

func (c *cluster) startMount(binary, name string, flags ...string) *process.Mounted {
	if _, err := os.Stat("/dev/fuse"); err != nil || os.Geteuid() != 0 {
		c.t.Skip("a mount needs root and /dev/fuse")
	}
	dir := c.t.TempDir()
	cmd := c.command(binary, append([]string{"mount", name, dir}, flags...)...)
	cmd.Stderr = c.t.Output()
	m, err := process.Mount(cmd, dir, patience)
	must(c.t, err)
	c.t.Cleanup(m.Kill)
	return m
}

// crashMount writes and syncs files through a mount, and then kills the mount.
func (c *cluster) crashMount(binary, name string, files map[string][]byte) {
	m := c.startMount(binary, name)
	for file, content := range files {
		c.run("dd", content, "of="+filepath.Join(m.Dir, file), "bs=1M", "conv=fsync")
	}
	m.Kill()
}
