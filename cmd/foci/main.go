// Command foci is Foci's only binary. It runs a node or a local cluster, and it is the
// command-line client. Run "foci help" for the list of commands.
//
// Data goes to standard output and messages go to standard error. The exit status is 0 on
// success, 1 on failure, 2 for incorrect usage, 3 if the object was not found, and 4 if the
// outcome is unknown, which means that the operation may or may not have taken effect.
//
// SIGINT and SIGTERM stop a command within a second, with status 130 and 143. The serve and up
// commands shut down gracefully, which can take longer. A second signal exits immediately. The mount
// command first stores all changes, and gives up at a second signal only if there is no quorum.
package main

import (
	"os"

	"github.com/foci-store/foci/internal/cli"
)

func main() { os.Exit(cli.Main(os.Args[1:])) }
