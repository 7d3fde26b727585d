package upgrade

import (
	"os"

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
