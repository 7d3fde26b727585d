package bucketcmd

import (
	"cmp"
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/display"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/operate/bucketcheck"
)

const bucketCheckHelp = `List the objects and versions that cannot be read at the moment. The command reads no content, so it
reports only damage that a read or foci scrub has found.

Each line has the state, the number of further groups that may fail, the size, the version ID and the
key. The number -N means that at least N groups must return.

  unreadable  too few shards or copies are reachable
  no quorum   too few groups respond for a normal read
  reduced     the version survives fewer failures than it should

The last two states need --reduced. The exit status is 1 if a version is listed, or if some keys have no
quorum.

  # List the objects that cannot be read
  foci bucket check media
  # Also list the objects with reduced redundancy, as one JSON object each
  foci bucket check media --reduced --json`

func bucketCheck(a *command.App) *cobra.Command {
	var o checkOptions
	c := &cobra.Command{
		Use:   "check BUCKET",
		Short: "List the objects that have too few reachable shards",
		Long:  bucketCheckHelp,
	}
	c.Flags().BoolVar(&o.reduced, "reduced", false, "also list the versions that have no quorum or reduced redundancy")
	c.Flags().StringVar(&o.Prefix, "prefix", "", "check only the keys that start with this text")
	return a.LongCommand(c, func(c *cobra.Command, r *command.Remote, args []string) (err error) {
		if o.Bucket, err = ParseName(args[0]); err != nil {
			return err
		}
		o.Timeout = r.Timeout
		return r.WithClient(c.Context(), func(ctx context.Context, cl *client.Client) error { return checkBucket(ctx, a, cl, &o) })
	})
}

type checkOptions struct {
	bucketcheck.Options
	reduced bool
}

func checkBucket(ctx context.Context, a *command.App, cl *client.Client, o *checkOptions) error {
	listed := 0
	sum, err := bucketcheck.Run(ctx, cl, o.Options, func(r bucketcheck.Result) error {
		if r.State == bucketcheck.Healthy || r.State != bucketcheck.Unreadable && !o.reduced {
			return nil
		}
		listed++
		return a.Print(r, func() error {
			return a.Line("%-10s  %2d  %12d  %s  %s", r.State, r.Spare, r.Size, cmp.Or(r.Version, "-"), command.Printable(r.Key))
		})
	})
	if err != nil {
		return err
	}
	for _, backend := range sum.Unavailable {
		a.Message("not available: %s", a.WithNodeNames(backend))
	}
	if sum.Partial {
		a.Message("the check had no quorum and used the backends that respond, so it may have overlooked recent writes and deletes")
	}
	n := sum.Versions
	text := fmt.Sprintf("checked %s: %d unreadable, %d without a quorum, %d with reduced redundancy",
		display.Plural(int(n[bucketcheck.Unreadable]+n[bucketcheck.NoQuorum]+n[bucketcheck.Reduced]+n[bucketcheck.Healthy]), "version"),
		n[bucketcheck.Unreadable], n[bucketcheck.NoQuorum], n[bucketcheck.Reduced])
	if listed > 0 || sum.Partial || n[bucketcheck.NoQuorum] > 0 {
		return &foci.Error{Kind: foci.NotReady, Msg: text, Fix: "bring back the failed nodes or disks, then run foci repair run --wait; if they are permanently lost, see foci doctor"}
	}
	if !a.JSON {
		return a.Line("%s", text)
	}
	return nil
}
