package bucketcmd

import (
	"github.com/spf13/cobra"

	"github.com/foci-store/foci/internal/cli/change"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/operate/declare"
)

func userSet(a *command.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "set NAME",
		Short: "Change a user's rights, policies or user groups",
		Long: `Change the settings that the flags name, and keep the others. Each flag replaces its list. The user's
secret keys and named keys stay valid, and the change applies within two seconds. Existing temporary
credentials do not gain new --rights.

  # Let a user read one more bucket
  foci user set alice --rights photos=rw,music=r
  # Replace the user's rights with a policy
  foci user set alice --rights "" --policy private-folder`,
		Args: userArg,
	}
	addUserFlags(c, "rights of the user, as for foci user add")
	return changeCommand(a, c, change.Request{In: declare.Users, Action: declare.Change})
}

// userSwitch returns the command foci user disable or foci user enable.
func userSwitch(a *command.App, disable bool) *cobra.Command {
	c := &cobra.Command{
		Use:   "enable NAME",
		Short: "Enable a disabled user",
		Long: `Enable a user again. The user's keys work again, and so do the temporary credentials, console logins
and share links that have not expired. If they may have been stolen, first run foci user rotate-secret --revoke-all.

  # Enable the user alice
  foci user enable alice`,
		Args: userArg,
	}
	if disable {
		c = &cobra.Command{
			Use:   "disable NAME",
			Short: "Suspend all access of a user",
			Long: `Disable a user. The user's secret keys, named keys, temporary credentials, console logins and their share
links are rejected within two seconds, and the user's notification rules pause. The user keeps all
settings and keys.

  # Disable the user alice
  foci user disable alice`,
			Args: c.Args,
		}
	}
	return changeCommand(a, c, change.Request{In: declare.Users, Action: declare.Change, Settings: declare.Settings{"disabled": disable}})
}
