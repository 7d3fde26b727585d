// Package fscmd implements the commands under "File systems" in foci help all. They create,
// check and mount file systems. Package mounting manages the process that serves a mount.
package fscmd

import (
	"github.com/spf13/cobra"

	"github.com/foci-store/foci/internal/cli/command"
)

// Commands builds the commands of this section.
func Commands(a *command.App) []*cobra.Command {
	return []*cobra.Command{
		fsCommand(a), mountCommand(a), umountCommand(a),
	}
}
