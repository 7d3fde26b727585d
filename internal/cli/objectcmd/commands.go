// Package objectcmd implements the commands under "Objects" in foci help all. They read, write,
// list, copy and delete objects. Package transfer does the work of cp, mv and sync.
package objectcmd

import (
	"github.com/spf13/cobra"

	"github.com/foci-store/foci/internal/cli/command"
)

// Commands builds the commands of this section.
func Commands(a *command.App) []*cobra.Command {
	return []*cobra.Command{
		putCommand(a), getCommand(a), appendCommand(a), updateCommand(a), rmCommand(a), undeleteCommand(a),
		lsCommand(a), statCommand(a), shareCommand(a), historyCommand(a), duCommand(a),
		cpCommand(a), mvCommand(a), syncCommand(a), watchCommand(a), lockCommand(a), retentionCommand(a),
	}
}
