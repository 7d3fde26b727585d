//go:build !linux

package upgrade

func (c *cluster) crashMount(string, string, map[string][]byte) { c.t.Skip("a mount needs Linux") }

func (c *cluster) shrinkDisk(string) { c.t.Skip("a disk needs Linux") }
