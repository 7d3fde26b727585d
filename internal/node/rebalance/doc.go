// Package rebalance fills the backends of a node that take over a part of their group's
// ring: new ones, those whose directory was lost, and those that get more to hold
// (docs/adr/0036). Package core/handover decides from whom, and when it is enough.
//
// A pull compares digest sums from the root down, asks for the objects of the cells that
// differ, and then for the logs of the objects that differ, many in a message. So what is
// there already costs little, and a pull that was interrupted goes on where it was. After a restart
// the whole move does (docs/adr/0054).
//
// A backend that is being filled rests for most of the time, or brings so many bytes a second
// as the configuration allows, because the nodes do regular work meanwhile.
//
// [Filler.Run] has one goroutine for each backend that is being filled. Filler.mu guards
// their reports; it, pace.mu and heir.mu are held alone.
package rebalance
