// Package hostenv describes the machine on which a server or a command runs. Tests give each server its own [Host], so
// that several servers in one process share nothing.
//
// The package has no state and starts no goroutine.
package hostenv
