package segment

import "sort"

// Before returns how many segments of the log precede the given segment.
func (c *Chain) Before(number uint64) int {
	all := c.list.entries
	return sort.Search(len(all), func(i int) bool { return all[i].Number >= number })
}
