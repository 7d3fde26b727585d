// Package pace runs background work in the turns that package disksched grants. A [Device] is the scheduler of one
// storage device, and a [Task] is one kind of work on that device, with a priority and an optional rate limit.
//
// A turn covers only local work. Do not send a network request or wait for another turn during a turn. Two nodes that
// wait for each other would otherwise stall until their turns expire.
//
// The package has no long-lived goroutines. Devices.mu, Device.mu and Task.mu are never held together, or during I/O.
package pace
