package path

import (
	"github.com/foci-store/foci"
)

// Classes ranks the route tables for each class. Unlisted tables rank equally, and a class
// leaves such a table only when it fails.
type Classes [foci.NumClasses]foci.Tables

// shares reports whether a class uses equally ranked tables together. Classes with large messages use such tables
// together, because throughput limits them. Other classes are limited by latency and stay on the first table.
func shares(class foci.Class) bool { return class == foci.Bulk || class == foci.Recovery }

// alike returns the route tables that a class uses together with the given table, or nil if there
// are none.
func (c *Classes) alike(class foci.Class, table foci.Table) []foci.Table {
	if rank := c[class].Rank(table); shares(class) && rank < len(c[class]) && len(c[class][rank]) > 1 {
		return c[class][rank]
	}
	return nil
}

// Widest returns the largest number of route tables that a class uses together.
func (c *Classes) Widest(class foci.Class) int {
	if !shares(class) {
		return 1
	}
	return c[class].Widest()
}
