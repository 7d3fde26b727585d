//go:build !linux

package upgrade

import "testing"

func fencesMounts(t *testing.T, _ release, _ string) { t.Skip("a mount needs Linux") }

func (c *cluster) mount(string, string) string {
	c.t.Skip("a mount needs Linux")
	return ""
}

func (c *cluster) crashMount(string, string, map[string][]byte) { c.t.Skip("a mount needs Linux") }
