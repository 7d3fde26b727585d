package clustercmd

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/bucketcmd"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cluster/peer"
)

const layoutReplicasHelp = `Change the default number of replicas in a cluster with automatic placement. The number applies to the
users, the settings, and every bucket without its own replicas or erasure code. Reads and writes
continue meanwhile. Without NUMBER, the command shows the default.

Each replica needs its own disk. A cluster with too few disks adds the remaining replicas as it grows.
Fewer replicas need confirmation, and are refused if the default erasure code would then survive more
failures than the users and settings. Changing the default needs an administrator credential.

  # Show the bytes to copy, the resulting space, and the failures that five replicas tolerate
  foci layout replicas 5 --dry-run
  # Grow to five replicas
  foci layout replicas 5 --wait`

func layoutReplicas(a *command.App) *cobra.Command {
	var q bucketcmd.GroupRequest
	c := &cobra.Command{
		Use:   "replicas [NUMBER]",
		Short: "Show or change the default number of replicas",
		Long:  layoutReplicasHelp,
	}
	q.AddFlags(c)
	return a.LongCommand(c, func(c *cobra.Command, r *command.Remote, args []string) error {
		switch {
		case len(args) > 0:
			if err := q.Replicas.Set(args[0]); err != nil {
				return command.Usagef("%.40q: %w", args[0], err)
			}
			return q.Run(c.Context(), a, r)
		case q.DryRun || q.Yes || q.Wait:
			return command.Usagef("--dry-run, --yes and --wait need a number of replicas")
		}
		return r.WithClient(c.Context(), func(_ context.Context, cl *client.Client) error { return showReplicas(a, cl) })
	})
}

func showReplicas(a *command.App, cl *client.Client) error {
	l := peer.Of(cl).Layout()
	now, wanted := len(l.GroupsOf("")), len(l.TargetOf("").Groups)
	if l.IsAutomatic() {
		wanted = l.Automatic.Replicas
	}
	return a.Print(struct {
		Replicas int `json:"replicas"`
		Wanted   int `json:"wanted_replicas"`
	}{now, wanted}, func() error {
		if now == wanted {
			return a.Line("the cluster has %s", command.Plural(now, "default replica"))
		}
		return a.Line("the cluster has %s, and moves toward %d as far as its disks allow", command.Plural(now, "default replica"), wanted)
	})
}
