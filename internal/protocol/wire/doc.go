// Package wire defines the messages that processes exchange, and the method
// table (table.go) that pairs each request with its response and access rule.
// Package codec provides the encoding, and package record defines the parts
// that are also stored in logs.
//
// The package has no mutable state, goroutines or locks.
package wire
