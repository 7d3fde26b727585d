// Package cli implements the commands of the foci binary. It parses flags, handles signals and
// formats output. The work itself is done by the client and node packages and by the
// subpackages of this one.
//
// [Main] runs one command line. Each command is built by a function such as putCommand, in a
// file named after the command, and is registered in root.go. A command that talks to a cluster
// gets its connection flags from remoteFlags.
//
// Data goes to standard output and messages go to standard error. exitStatus maps errors to
// exit statuses.
//
// A command runs on its own goroutine, so that Main can return after a signal even if the
// command is blocked. shutdown.go has the time limits.
package cli
