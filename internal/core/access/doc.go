// Package access decides whether a peer has the right that its request needs, using the method
// table in package wire. A replica does the following for each request, in order:
//
//  1. Call [Check] before reading the store, so that a refusal reveals nothing about stored
//     objects.
//  2. Call [MayRead] before returning content for a request that needed a lesser right.
//
// Methods are restricted to administrators and members unless the table names a right. The
// package has no state, goroutines or locks.
package access
