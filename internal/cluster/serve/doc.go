// Package serve dispatches the requests of a process to handlers, one for each
// method in package wire. Before it calls a handler, it decodes the request and
// checks the peer's rights. Slow methods can run off the goroutine that reads
// the channel.
//
// [New] fails if a method has no handler, so an incomplete process does not
// start. The table is immutable afterwards and needs no lock.
package serve
