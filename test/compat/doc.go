// Package compat checks that a program or a script that follows the last release's manual works with this tree.
//
// The tests read the manual from the release's commit, so they need no recorded data. The release's Go examples must
// compile. Its exported Go names, commands, flags, settings, environment variables and metrics must exist, unless both
// the variable "breaks" and the changelog list them.
package compat
