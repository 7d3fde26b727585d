//go:build !linux

package upgrade

func (c *cluster) mount(string, string) string {
	c.t.Skip("a mount needs Linux")
	return ""
}
