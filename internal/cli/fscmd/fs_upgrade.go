package fscmd

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/filesys/fsadmin"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

const fsUpgradeHelp = `Upgrade a file system to format 2, which snapshots and ACLs need. This copies no data, and cannot be
undone. Afterwards, releases before 0.5.0 cannot mount or check the file system, or back up the cluster.

Mounts of this release keep running, and pause their changes briefly. The command refuses while an
older release has mounted the file system, and names that mount. It cannot detect read-only mounts. A
read-only mount of an older release fails with "permission denied" after the upgrade.

For a file system that already has format 2, the command only adds a missing count of inodes and a missing
origin. The origin keeps NFS handles and disk caches valid when a disk is replaced.

This command needs an administrator credential, and a cluster whose upgrade is finalized. If the
command is interrupted, run it again.

  # Enable snapshots and ACLs for the file system home
  foci fs upgrade home`

// fsUpgradeResult is the output of foci fs upgrade --json.
type fsUpgradeResult struct {
	Name     string `json:"name"`
	Format   int    `json:"format"`
	Upgraded bool   `json:"upgraded"` // Upgraded is false if the file system already had the format.
}

func fsUpgrade(a *command.App) *cobra.Command {
	r := command.Remote{TimeoutPerOperation: true}
	c := &cobra.Command{Use: "upgrade NAME", Short: "Enable snapshots and ACLs for a file system of format 1", Long: fsUpgradeHelp, Args: command.UsageArgs(cobra.ExactArgs(1))}
	c.RunE = fileSystemArg(&r, func(ctx context.Context, cl *client.Client, name string) error {
		o := fsadmin.UpgradeOptions{Why: command.Invocation()}
		if r.TimeoutGiven {
			o.Patience = r.Timeout
		}
		waited := a.Waiting("upgrading file system " + name + "; if a mount has died, the upgrade first waits for its lease to expire")
		upgraded, err := fsadmin.Upgrade(ctx, cl, name, o)
		if waited(); err != nil {
			return err
		}
		return a.Print(fsUpgradeResult{name, fsformat.Format2, upgraded}, func() error {
			if !upgraded {
				return a.Line("file system %s already has format 2", name)
			}
			return a.Line("file system %s upgraded to format 2", name)
		})
	})
	r.Add(a, c)
	return c
}
