package clustercmd

import (
	"context"
	"slices"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/bucketcmd"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
)

const layoutErasureHelp = `Set the erasure code of new buckets, or turn that default off. Without CODE, the command shows the
default. It applies to foci bucket create, foci fs create, the console and S3's CreateBucket, unless
the request names other groups or --erasure off.

Existing buckets do not change; convert them with foci bucket set --erasure. A bucket that is created
by its first object is always replicated, and so are the users and the settings.

Changing the default needs an administrator credential.

  # Store new buckets as four data shards and two parity shards
  foci layout erasure 4+2 --groups 1,2,3,4,5,6
  # Replicate new buckets again
  foci layout erasure off`

func layoutErasure(a *command.App) *cobra.Command {
	r := command.Remote{}
	var e bucketcmd.ErasureFlags
	c := &cobra.Command{Use: "erasure [CODE]", Short: "Show or set the erasure code of new buckets", Long: layoutErasureHelp, Args: command.UsageArgs(cobra.MaximumNArgs(1))}
	numbers := c.Flags().UintSlice("groups", nil, "one group for each shard, such as 1,2,3,4,5,6 (default: all groups if their number fits, or else the default groups)")
	c.Flags().BoolVar(&e.Yes, "yes", false, "accept the risk of a code with one parity shard without a prompt")
	dryRun := c.Flags().Bool("dry-run", false, "show the space and the tolerance of new buckets, and change nothing")
	c.RunE = func(c *cobra.Command, args []string) error {
		groups, err := bucketcmd.ParseGroups(*numbers)
		switch {
		case err != nil:
		case len(args) > 0:
			if e.Code, err = args[0], bucketcmd.CheckErasure(args[0]); err == nil && !*dryRun {
				err = e.Confirm(c.Context(), a)
			}
		case len(groups) > 0 || e.Yes || *dryRun:
			err = command.Usagef("--groups, --dry-run and --yes need a code, such as 4+2")
		}
		if err != nil {
			return err
		}
		return r.WithClient(c.Context(), func(ctx context.Context, cl *client.Client) error {
			if e.Code == "" {
				return showDefaultErasure(a, cl.DefaultErasure(), false)
			}
			return setDefaultErasure(ctx, a, cl, e.Code, groups, *dryRun)
		})
	}
	r.Add(a, c)
	return c
}

func setDefaultErasure(ctx context.Context, a *command.App, cl *client.Client, code string, groups []foci.Group, dryRun bool) error {
	o := client.GroupOptions{DryRun: dryRun, AcceptLowerRedundancy: true, Why: command.Invocation()}
	if err := cl.SetDefaultErasure(ctx, code, groups, o); err != nil {
		return err
	}
	parsed, err := layout.ParseErasure(code)
	if err != nil {
		return err
	}
	if code == client.ErasureOff {
		return showDefaultErasure(a, nil, dryRun)
	}
	if len(groups) == 0 {
		l := peer.Of(cl).Layout()
		groups = l.GroupsForCode(*parsed, l.DefaultGroups)
	}
	d := &client.DefaultErasure{Code: parsed.String(), Groups: slices.Sorted(slices.Values(groups))}
	defer bucketcmd.ExplainPlacement(ctx, a, cl, &client.Bucket{Groups: d.Groups, Erasure: &client.BucketErasure{Code: d.Code, State: "coding"}})
	return showDefaultErasure(a, d, dryRun)
}

// showDefaultErasure prints the default code in the form that --json selects.
func showDefaultErasure(a *command.App, d *client.DefaultErasure, dryRun bool) error {
	if dryRun {
		a.Message("this is a preview, and nothing was changed")
	}
	return a.Print(struct {
		DefaultErasure *client.DefaultErasure `json:"default_erasure"`
	}{d}, func() error { return printDefaultErasure(a, d) })
}

func printDefaultErasure(a *command.App, d *client.DefaultErasure) error {
	if d == nil {
		return a.Line("new buckets are replicated")
	}
	return a.Line("new buckets get %s", layout.DescribeErasure(d.Code, d.Groups))
}
