package jobcmd

import (
	"github.com/spf13/cobra"

	"github.com/foci-store/foci/internal/cli/command"
)

func destinationCommand(a *command.App) *cobra.Command { return &cobra.Command{Use: "destination"} }
