// Package command has the code that all commands of foci share.
//
// An [App] holds the standard streams and the global flags. Data goes to standard output through
// [App.Print], [App.Line] and [App.Table], and messages go to standard error through [App.Message].
// A command that talks to a cluster gets its connection flags and its client from a [Remote].
// [Usagef] reports an invalid command line, and [ExitStatus] maps errors to exit statuses.
//
// A command runs on its own goroutine, so that [App.Execute] can return after a signal even if the
// command is blocked. shutdown.go has the time limits.
package command
