package fscmd

import (
	"github.com/spf13/cobra"

	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cli/mounting"
)

func umountCommand(a *command.App) *cobra.Command {
	var o mounting.UnmountOptions
	c := &cobra.Command{
		Use:     "umount DIR",
		Aliases: []string{"unmount"},
		Short:   "Store the changes of a mount and unmount it",
		Long: `Store all changes of a mount, unmount it, and wait until its process has ended its session. Without a
quorum, the command waits. It also removes a stale mount, whose process has died.

With --force, calls that wait on the mount fail, even without a quorum. If the mount does not
respond for 5 seconds, the command aborts its connection to the kernel.

  # Unmount
  foci umount /mnt/home
  # Unmount although programs still have files open
  foci umount /mnt/home --force`,
		Args: command.DirectoryArg,
		RunE: func(c *cobra.Command, args []string) error {
			if o.Force && o.Lazy {
				return command.Usagef("give either --force or --lazy")
			}
			note, err := mounting.Unmount(c.Context(), args[0], o)
			if note != "" && err == nil {
				a.Message("%s: %s", args[0], note)
			}
			return err
		},
	}
	c.Flags().BoolVar(&o.Force, "force", false, "unmount even if the mount is in use; the changes are stored, and open files then fail")
	c.Flags().BoolVar(&o.Lazy, "lazy", false, "only remove the mount point, without waiting; the process stores the changes and exits when the last file is closed")
	return c
}
