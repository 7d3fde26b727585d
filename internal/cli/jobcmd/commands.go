// Package jobcmd implements the commands under "Imports, mirrors and events" in foci help all. They define
// outside destinations, import buckets, and manage the jobs that the cluster runs.
package jobcmd

import (
	"github.com/spf13/cobra"

	"github.com/foci-store/foci/internal/cli/command"
)

// Commands builds the commands of this section.
func Commands(a *command.App) []*cobra.Command {
	return []*cobra.Command{
		destinationCommand(a), importCommand(a), mirrorCommand(a), notifyCommand(a), alertsCommand(a), jobsCommand(a),
	}
}
