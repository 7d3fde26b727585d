package bucketcmd

import (
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/display"
	"github.com/foci-store/foci/internal/buckets/bucketlayout"
	"github.com/foci-store/foci/internal/cli/change"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/objectlock"
	"github.com/foci-store/foci/internal/operate/declare"
)

func quotaCommand(a *command.App) *cobra.Command {
	return command.Group(&cobra.Command{
		Use:   "quota",
		Short: "Limit all buckets whose names begin with a prefix",
		Long: `Manage the quotas of tenants who create their own buckets. A quota limits the bytes, the objects and
the number of all buckets and file systems with its prefix, together. A bucket's own quota, from
foci bucket set, applies too. Deletes always work.

These commands need an administrator credential.

  # Give the buckets acme-* one quota
  foci quota set acme- --bytes 1TiB --buckets 20
  # Show all quotas and their use
  foci quota ls`,
	}, quotaSet(a), quotaList(a), quotaRemove(a))
}

func quotaSet(a *command.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "set PREFIX",
		Short: "Set or change the quota of a prefix",
		Long: `Set the limits that the flags name, and keep the other limits. A quota below the present use refuses
new data, and deletes nothing. The quota stays when its buckets are removed.

A new quota has a maximum retention of one year. Only an administrator can lock a version for longer,
or set a longer default retention. A change of the maximum leaves existing locks as they are.

Two prefixes overlap if one begins with the other, as acme-corp- begins with acme-. A policy for
acme-* then grants access to the buckets of both. Adding an overlapping prefix needs --yes, and a
bucket then counts towards every quota that it matches.

  # Allow 1 TiB in up to 20 buckets
  foci quota set acme- --bytes 1TiB --buckets 20
  # Allow object lock for up to seven years
  foci quota set acme- --max-retention 7y
  # Lift only the limit on buckets
  foci quota set acme- --buckets 0`,
		Args: checkedArgs(cobra.ExactArgs(1), layout.CheckPrefix),
	}
	f := c.Flags()
	f.Bool("yes", false, "accept a prefix that overlaps the prefix of another quota")
	f.Var(new(display.Size), "bytes", "maximum size of the objects, old versions and unfinished uploads, such as 1TiB; 0 means no limit")
	f.Int64("objects", 0, "maximum number of objects and versions; 0 means no limit")
	f.Int64("buckets", 0, "maximum number of buckets and file systems; 0 means no limit")
	f.Var(new(objectlock.Maximum), "max-retention", "longest retention of object lock, such as 90d or 7y; 0 means no limit (default: 1y for a new quota)")
	change.Bind(c, "bytes=bytes", "objects=objects", "buckets=buckets", "max-retention=max_retention")
	return a.RemoteCommand(c, func(c *cobra.Command, r *command.Remote, args []string) error {
		if !slices.ContainsFunc([]string{"bytes", "objects", "buckets", "max-retention"}, c.Flags().Changed) {
			return command.Usagef("nothing to change: give --bytes, --objects, --buckets or --max-retention")
		}
		return r.WithClient(c.Context(), func(ctx context.Context, cl *client.Client) error {
			q := change.Request{In: declare.Quotas, Action: declare.Create, Name: args[0], RiskFlag: "yes"}
			if slices.ContainsFunc(bucketlayout.PrefixQuotas(cl), func(p bucketlayout.PrefixQuota) bool { return p.Prefix == q.Name }) {
				q.Action = declare.Change
			}
			if err := q.Perform(ctx, c, a, cl); err != nil {
				return err
			}
			return printQuotas(ctx, a, cl, q.Name)
		})
	})
}

func quotaList(a *command.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "ls",
		Short: "List the quotas of prefixes, and their use",
		Long: `List the quotas of all prefixes, and their use.

  # Print one JSON object per quota
  foci quota ls --json`,
	}
	return a.RemoteCommand(c, func(c *cobra.Command, r *command.Remote, _ []string) error {
		return r.WithClient(c.Context(), func(ctx context.Context, cl *client.Client) error { return printQuotas(ctx, a, cl) })
	})
}

func printQuotas(ctx context.Context, a *command.App, cl *client.Client, prefixes ...string) error {
	all, err := bucketlayout.PrefixUsages(ctx, cl.Session(client.SessionOptions{}), prefixes...)
	if err != nil {
		return fmt.Errorf("reading the use of the quotas: %w", err)
	}
	var rows [][]string
	for _, u := range all {
		bytes := usedOf(display.Size(u.UsedBytes), display.Size(u.Bytes))
		if u.Estimated {
			bytes = "about " + bytes
		}
		retention := "none"
		if u.MaxRetentionDays != 0 {
			retention = objectlock.Maximum(u.MaxRetentionDays).String()
		}
		rows = a.List(rows, u, []string{u.Prefix, bytes, usedOf(u.UsedObjects, u.Objects), usedOf(u.UsedBuckets, u.Buckets), retention})
	}
	return a.Table("PREFIX BYTES OBJECTS BUCKETS MAX-RETENTION", rows)
}

func usedOf[N ~int64](used, limit N) string {
	if limit == 0 {
		return fmt.Sprint(used)
	}
	return fmt.Sprintf("%v of %v", used, limit)
}

func quotaRemove(a *command.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "rm PREFIX",
		Short: "Remove the quota of a prefix",
		Long: `Remove the quota of a prefix. The buckets stay, and so do the policies that allow creating them.

  # Let the buckets acme-* grow without a limit
  foci quota rm acme-`,
		Args: checkedArgs(cobra.ExactArgs(1), layout.CheckPrefix),
	}
	return a.RemoteCommand(c, func(c *cobra.Command, r *command.Remote, args []string) error {
		return r.WithClient(c.Context(), func(ctx context.Context, cl *client.Client) error {
			if err := bucketlayout.RemovePrefixQuota(ctx, cl, args[0], command.Invocation()); err != nil {
				return err
			}
			return a.Print(bucketlayout.PrefixQuota{Prefix: args[0]}, func() error { return a.Line("the quota of prefix %s was removed", args[0]) })
		})
	})
}
